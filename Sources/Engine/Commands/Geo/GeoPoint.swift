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
    var text: String {
        let alphabet = Array("0123456789bcdefghjkmnpqrstuvwxyz")
        let hash = hash(latitudeMax: 90)
        return String((1...10).map { (place: Int) in alphabet[Int(hash >> UInt64(52 - 5 * place) & 31)] })
            + "0"
    }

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
        var hash: UInt64 = 0
        for bit in 0...bits {
            hash |= (latitude >> bit & 1) << (2 * bit) | (longitude >> bit & 1) << (2 * bit + 1)
        }
        return hash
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
        let hash = UInt64(exactly: score.rounded(.down)) ?? 0
        self.init(
            longitude: Self.middle(of: hash >> 1, limit: 180),
            latitude: Self.middle(of: hash, limit: Self.latitudeMax))
    }

    private static func middle(of evenBits: UInt64, limit: Double) -> Double {
        var cell: UInt64 = 0
        for bit in 0..<32 { cell |= (evenBits >> (2 * bit) & 1) << bit }
        let low = -limit + Double(cell) / Double(1 << bits) * (2 * limit)
        let high = -limit + Double(cell + 1) / Double(1 << bits) * (2 * limit)
        return min((low + high) / 2, limit)
    }
}
