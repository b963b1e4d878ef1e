import Glibc

/// A place on Earth, in degrees. A sorted set holds it as a 52-bit geohash: the bits of its latitude's and its longitude's cell
/// among 2^26, interleaved, the latitude's lowest.
struct GeoPoint: Sendable {
    static let bits = 26
    static let latitudeMax = 85.05112878
    /// The value that Redis uses, so that distances agree.
    static let earthRadiusMeters = 6372797.560856
    static let radiansPerDegree = Double.pi / 180

    var longitude: Double
    var latitude: Double

    var isValid: Bool { abs(longitude) <= 180 && abs(latitude) <= Self.latitudeMax }

    var hash: UInt64 { hash(latitudeMax: Self.latitudeMax) }

    /// The usual 11-character geohash, whose latitudes reach the poles.
    var text: [11 of UInt8] {
        let hash = hash(latitudeMax: 90)
        return [11 of UInt8] { place in
            Self.alphabet[place < 10 ? Int(hash >> UInt64(47 - 5 * place) & 31) : 0]
        }
    }

    private static let alphabet = Array("0123456789bcdefghjkmnpqrstuvwxyz".utf8)

    /// The great-circle distance, by the haversine formula.
    func meters(to other: GeoPoint) -> Double {
        let (from, to) = (latitude * Self.radiansPerDegree, other.latitude * Self.radiansPerDegree)
        let across = sin((other.longitude * Self.radiansPerDegree - longitude * Self.radiansPerDegree) / 2)
        if across == 0 { return Self.earthRadiusMeters * abs(to - from) }
        let along = sin((to - from) / 2)
        let haversine = along * along + cos(from) * cos(to) * across * across
        return 2 * Self.earthRadiusMeters * asin(min(1, haversine.squareRoot()))
    }

    /// The cell of a coordinate in `-limit...limit`. The limit itself lies in cell 2^26.
    static func cell(of degrees: Double, limit: Double) -> UInt64 {
        UInt64((degrees + limit) / (2 * limit) * Double(1 << bits))
    }

    static func interleave(latitude: UInt64, longitude: UInt64) -> UInt64 {
        spread(latitude) | spread(longitude) << 1
    }

    /// Moves bit n of 27 to bit 2n.
    private static func spread(_ cell: UInt64) -> UInt64 {
        var bits = cell & 0x7FF_FFFF
        bits = (bits | bits << 16) & 0x0000_FFFF_0000_FFFF
        bits = (bits | bits << 8) & 0x00FF_00FF_00FF_00FF
        bits = (bits | bits << 4) & 0x0F0F_0F0F_0F0F_0F0F
        bits = (bits | bits << 2) & 0x3333_3333_3333_3333
        return (bits | bits << 1) & 0x5555_5555_5555_5555
    }

    /// The cells of a geohash's latitude and longitude.
    @inline(__always)
    static func cells(of hash: UInt64) -> (row: UInt64, column: UInt64) {
        (evenBits(of: hash), evenBits(of: hash >> 1))
    }

    private static func evenBits(of hash: UInt64) -> UInt64 {
        var bits = hash & 0x5555_5555_5555_5555
        bits = (bits | bits >> 1) & 0x3333_3333_3333_3333
        bits = (bits | bits >> 2) & 0x0F0F_0F0F_0F0F_0F0F
        bits = (bits | bits >> 4) & 0x00FF_00FF_00FF_00FF
        bits = (bits | bits >> 8) & 0x0000_FFFF_0000_FFFF
        return (bits | bits >> 16) & 0xFFFF_FFFF
    }

    private func hash(latitudeMax: Double) -> UInt64 {
        Self.interleave(
            latitude: Self.cell(of: latitude, limit: latitudeMax),
            longitude: Self.cell(of: longitude, limit: 180))
    }
}

extension GeoPoint {
    /// The middle of a geohash's cell. ZADD can have stored any score.
    init(score: Double) {
        let (row, column) = Self.cells(of: score >= 0 && score < 0x1p64 ? UInt64(score) : 0)
        self.init(row: row, column: column)
    }

    /// The middle of a cell.
    init(row: UInt64, column: UInt64) {
        self.init(
            longitude: Self.middle(of: column, limit: 180),
            latitude: Self.middle(of: row, limit: Self.latitudeMax))
    }

    private static func middle(of cell: UInt64, limit: Double) -> Double {
        let low = -limit + Double(cell) / Double(1 << bits) * (2 * limit)
        let high = -limit + Double(cell + 1) / Double(1 << bits) * (2 * limit)
        return min((low + high) / 2, limit)
    }
}
