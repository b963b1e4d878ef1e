extension Settings.BindAddress {
    /// What the resolver understands: `*` and `::*` are all addresses of their family.
    package var host: String {
        switch address {
        case "*": "0.0.0.0"
        case "::*": "::"
        default: address
        }
    }
}
