import Wire

/// The arguments of GEOSEARCH, GEOSEARCHSTORE and the GEORADIUS commands.
struct GeoQuery: Sendable {
    enum Center: Sendable {
        case point(GeoPoint)
        case member(argument: Int)
    }

    enum Order: Sendable { case ascending, descending }

    private enum Option {
        case withdist, withhash, withcoord, any, asc, desc, count, store, storedist
        case frommember, fromlonlat, byradius, bybox, bypolygon, unknown

        init(_ word: RawSpan) {
            self = .unknown
            for (name, option) in Self.names where word.spells(name) {
                self = option
                break
            }
        }

        private static let names: [(name: StaticString, option: Option)] = [
            ("fromlonlat", .fromlonlat), ("frommember", .frommember), ("byradius", .byradius),
            ("bybox", .bybox),
            ("asc", .asc), ("desc", .desc), ("count", .count), ("any", .any), ("withdist", .withdist),
            ("withhash", .withhash), ("withcoord", .withcoord), ("store", .store), ("storedist", .storedist),
            ("bypolygon", .bypolygon),
        ]
    }

    /// Which arguments are the keys.
    private(set) var source = 1
    private(set) var destination: Int?
    private(set) var storesDistances = false
    private(set) var center = Center.member(argument: 2)
    private(set) var area = GeoArea.circle(radius: 0)
    private(set) var metersPerUnit = 1.0
    private(set) var order: Order?
    private(set) var count: Int?
    /// The search may stop at the first `count` matches.
    private(set) var takesAny = false
    private(set) var withDistance = false
    private(set) var withHash = false
    private(set) var withCoordinates = false
    /// An error whose text depends on the arguments.
    private(set) var refusal: String?

    private var centerWord: Option?
    private var areaWord: Option?

    init(_ call: borrowing Call) throws(CommandError) {
        let isSearch = call.command == .geosearch || call.command == .geosearchstore
        var index: Int
        switch call.command {
        case .geosearch: index = 2
        case .geosearchstore: (destination, source, index) = (1, 2, 3)
        case .georadius, .georadiusRO:
            try readPoint(call, at: 2)
            try readCircle(call, at: 4)
            index = 6
        default:
            try readCircle(call, at: 3)
            index = 5
        }
        while index < call.arguments.count {
            index += 1 + (try readOption(call, at: index, isSearch: isSearch))
        }

        if destination != nil, withDistance || withHash || withCoordinates {
            let name = isSearch ? "GEOSEARCHSTORE" : "STORE option in GEORADIUS"
            refusal = refusal ?? "ERR \(name) is not compatible with WITHDIST, WITHHASH and WITHCOORD options"
        } else if isSearch, centerWord == nil || areaWord == nil {
            let choice = centerWord == nil ? "FROMMEMBER or FROMLONLAT" : "BYRADIUS and BYBOX"
            refusal = refusal ?? "ERR exactly one of \(choice) can be specified for \(call.arguments[0].text)"
        } else if takesAny, count == nil {
            refusal = refusal ?? "ERR the ANY argument requires COUNT argument"
        }
        if count != nil, !takesAny, order == nil { order = .ascending }
    }

    /// Returns how many arguments the option took after its name.
    private mutating func readOption(_ call: borrowing Call, at index: Int, isSearch: Bool)
        throws(CommandError) -> Int
    {
        let remaining = call.arguments.count - index - 1
        let word = Option(call.arguments[index])
        switch word {
        case .withdist: withDistance = true
        case .withhash: withHash = true
        case .withcoord: withCoordinates = true
        case .any: takesAny = true
        case .asc: order = .ascending
        case .desc: order = .descending
        case .count where remaining >= 1:
            let given = try call.integer(at: index + 1)
            guard given > 0 else { throw .message("ERR COUNT must be > 0") }
            count = Int(given)
            return 1
        case .storedist where call.command == .geosearchstore: storesDistances = true
        case .store, .storedist:
            guard remaining >= 1, call.command == .georadius || call.command == .georadiusbymember else {
                throw .syntax
            }
            (destination, storesDistances) = (index + 1, word == .storedist)
            return 1
        case .frommember, .fromlonlat:
            let taken = word == .frommember ? 1 : 2
            guard isSearch, remaining >= taken, centerWord ?? word == word else { throw .syntax }
            if taken == 1 {
                center = .member(argument: index + 1)
            } else {
                try readPoint(call, at: index + 1)
            }
            centerWord = word
            return taken
        case .byradius, .bybox:
            let taken = word == .byradius ? 2 : 3
            guard isSearch, remaining >= taken, areaWord ?? word == word else { throw .syntax }
            if taken == 2 { try readCircle(call, at: index + 1) } else { try readBox(call, at: index + 1) }
            areaWord = word
            return taken
        case .bypolygon:
            guard isSearch, remaining >= 2, areaWord == nil, centerWord == nil else { throw .syntax }
            (areaWord, centerWord) = (word, word)
            return try readPolygon(call, at: index + 1)
        default: throw .syntax
        }
        return 0
    }

    private mutating func readPoint(_ call: borrowing Call, at index: Int) throws(CommandError) {
        let point = try call.geoPoint(at: index)
        if point.isValid { center = .point(point) } else { refusal = refusal ?? point.rangeError }
    }

    private mutating func readCircle(_ call: borrowing Call, at index: Int) throws(CommandError) {
        guard let radius = FloatText.parse(call.arguments[index]) else {
            throw .message("ERR need numeric radius")
        }
        guard radius >= 0 else { throw .message("ERR radius cannot be negative") }
        metersPerUnit = try call.metersPerUnit(at: index + 1)
        area = .circle(radius: radius * metersPerUnit)
    }

    /// Valkey's `BYPOLYGON count longitude latitude ...`. Returns how many arguments that is.
    private mutating func readPolygon(_ call: borrowing Call, at index: Int) throws(CommandError) -> Int {
        let count = try call.integer(at: index, else: "ERR invalid number of vertices")
        guard count >= 3, count <= (call.arguments.count - index - 1) / 2 else {
            throw .message("ERR GEOSEARCH BYPOLYGON must have at least 3 vertices")
        }
        var vertices: [GeoPoint] = []
        for vertex in 0..<Int(count) {
            let point = try call.geoPoint(at: index + 1 + 2 * vertex)
            if !point.isValid { refusal = refusal ?? point.rangeError }
            vertices.append(point)
        }
        (area, center) = (.polygon(vertices), .point(GeoArea.centroid(of: vertices)))
        return 1 + 2 * vertices.count
    }

    private mutating func readBox(_ call: borrowing Call, at index: Int) throws(CommandError) {
        guard let width = FloatText.parse(call.arguments[index]) else {
            throw .message("ERR need numeric width")
        }
        guard let height = FloatText.parse(call.arguments[index + 1]) else {
            throw .message("ERR need numeric height")
        }
        guard width >= 0, height >= 0 else { throw .message("ERR height or width cannot be negative") }
        metersPerUnit = try call.metersPerUnit(at: index + 2)
        area = .box(width: width * metersPerUnit, height: height * metersPerUnit)
    }
}
