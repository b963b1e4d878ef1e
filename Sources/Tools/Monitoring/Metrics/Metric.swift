/// One Prometheus metric, and the INFO field that it exports.
struct Metric: Sendable {
    enum Reading: Sendable {
        /// The field's number, divided by `per`.
        case number(per: Double)
        /// 1 if the field has this text, else 0.
        case equals(String)
        /// Always 1, with the field's text in this label.
        case label(String)
    }

    /// Without `coronet_`.
    let name: String
    let isCounter: Bool
    /// `keyspace_hits`, or `core*.hops` for the part `hops` of every row `core0`, `core1`, ...
    let field: String
    let reading: Reading
    let help: String

    static func counter(_ name: String, _ field: String, per: Double = 1, _ help: String) -> Metric {
        Metric(name: name, isCounter: true, field: field, reading: .number(per: per), help: help)
    }

    static func gauge(_ name: String, _ field: String, per: Double = 1, _ help: String) -> Metric {
        Metric(name: name, isCounter: false, field: field, reading: .number(per: per), help: help)
    }

    static func flag(_ name: String, _ field: String, is text: String, _ help: String) -> Metric {
        Metric(name: name, isCounter: false, field: field, reading: .equals(text), help: help)
    }

    static func text(_ name: String, _ field: String, label: String, _ help: String) -> Metric {
        Metric(name: name, isCounter: false, field: field, reading: .label(label), help: help)
    }
}

/// INFO fields that share a prefix and have parts, such as `core0:hops=3,keys=7`. Each is one series of a metric.
struct RowFamily: Sendable {
    let prefix: String
    let label: String
    /// Further rows are not exported.
    let limit: Int
    /// The label's value, given the rest of the field's name and its parts. Nil if the field is no row of this family.
    var value: @Sendable (String, [String: String]) -> String? = { suffix, _ in
        UInt(suffix) == nil ? nil : suffix
    }
}

/// The values of one metric.
struct Series: Equatable {
    /// Nil if the metric has no label. It then has one value, under the empty string.
    var label: String?
    var values: [String: Double] = [:]
}
