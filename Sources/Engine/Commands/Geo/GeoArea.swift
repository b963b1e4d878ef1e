import Glibc

/// What a search covers around its center, in meters.
enum GeoArea: Sendable {
    case circle(radius: Double)
    case box(width: Double, height: Double)
    /// Its edges are straight in longitude and latitude. Its center is its `centroid`.
    case polygon([GeoPoint])

    /// The direction of the mean of the vertices' unit vectors.
    static func centroid(of vertices: [GeoPoint]) -> GeoPoint {
        var (x, y, z) = (0.0, 0.0, 0.0)
        for vertex in vertices {
            let longitude = vertex.longitude * GeoPoint.radiansPerDegree
            let latitude = vertex.latitude * GeoPoint.radiansPerDegree
            x += cos(latitude) * cos(longitude)
            y += cos(latitude) * sin(longitude)
            z += sin(latitude)
        }
        let count = Double(vertices.count)
        (x, y, z) = (x / count, y / count, z / count)
        return GeoPoint(
            longitude: atan2(y, x) / GeoPoint.radiansPerDegree,
            latitude: atan2(z, sqrt(x * x + y * y)) / GeoPoint.radiansPerDegree)
    }

    /// A point's distance from the center, if it is inside.
    func meters(from center: GeoPoint, to point: GeoPoint) -> Double? {
        let meters = center.meters(to: point)
        switch self {
        case .circle(let radius): return meters <= radius ? meters : nil
        case .box(let width, let height):
            let corner = GeoPoint(longitude: center.longitude, latitude: point.latitude)
            return center.meters(to: corner) <= height / 2 && point.meters(to: corner) <= width / 2
                ? meters : nil
        case .polygon(let vertices):
            // Inside if a ray to the east crosses an odd number of edges.
            var isInside = false
            for (index, from) in vertices.enumerated() {
                let to = vertices[index == 0 ? vertices.count - 1 : index - 1]
                guard (from.latitude > point.latitude) != (to.latitude > point.latitude) else { continue }
                let run = (to.longitude - from.longitude) * (point.latitude - from.latitude)
                if point.longitude < run / (to.latitude - from.latitude) + from.longitude {
                    isInside.toggle()
                }
            }
            return isInside ? meters : nil
        }
    }

    /// Ranges of geohashes that hold every point inside, ascending and disjoint: a few cells that cover the bounding box.
    func cover(around center: GeoPoint) -> [Range<UInt64>] {
        let (across, along) = reach(from: center)
        let rows = Self.cells(center.latitude - along, center.latitude + along, limit: GeoPoint.latitudeMax)
        let (west, east) = (center.longitude - across, center.longitude + across)
        var columns = [Self.cells(west, east, limit: 180)]
        if west <= -180 { columns.append(Self.cells(west + 360, 180, limit: 180)) }
        if east >= 180 { columns.append(Self.cells(-180, east - 360, limit: 180)) }

        let widest = (columns + [rows]).map(\.count).max() ?? 1
        let shift = UInt64(max(0, Int.bitWidth - widest.leadingZeroBitCount - 2))
        var starts = Set<UInt64>()
        for range in columns {
            for column in range.lowerBound >> shift...range.upperBound >> shift {
                for row in rows.lowerBound >> shift...rows.upperBound >> shift {
                    starts.insert(GeoPoint.interleave(latitude: row << shift, longitude: column << shift))
                }
            }
        }
        return starts.sorted().map { $0..<$0 + 1 << (2 * shift) }
    }

    /// Degrees of longitude and latitude from the center to the edges of the bounding box, a little too many.
    private func reach(from center: GeoPoint) -> (across: Double, along: Double) {
        let latitude = abs(center.latitude) * GeoPoint.radiansPerDegree
        var across = Double.pi
        let along: Double
        switch self {
        case .circle(let radius):
            along = radius / GeoPoint.earthRadiusMeters
            if latitude + along < .pi / 2 { across = asin(min(1, sin(along) / cos(latitude))) }
        case .box(let width, let height):
            along = height / 2 / GeoPoint.earthRadiusMeters
            let narrowest = cos(min(latitude + along, .pi / 2))
            let half = sin(min(width / 4 / GeoPoint.earthRadiusMeters, .pi / 2))
            if half < narrowest { across = 2 * asin(half / narrowest) }
        case .polygon(let vertices):
            let width = vertices.map { abs($0.longitude - center.longitude) }.max() ?? 0
            let height = vertices.map { abs($0.latitude - center.latitude) }.max() ?? 0
            across = min(width, 180) * GeoPoint.radiansPerDegree
            along = height * GeoPoint.radiansPerDegree
        }
        return (across / GeoPoint.radiansPerDegree + 1e-5, along / GeoPoint.radiansPerDegree + 1e-5)
    }

    private static func cells(_ low: Double, _ high: Double, limit: Double) -> ClosedRange<UInt64> {
        GeoPoint.cell(of: max(low, -limit), limit: limit)...GeoPoint.cell(of: min(high, limit), limit: limit)
    }
}
