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
        switch self {
        case .circle(let radius):
            let meters = center.meters(to: point)
            return meters <= radius ? meters : nil
        case .box(let width, let height):
            let corner = GeoPoint(longitude: center.longitude, latitude: point.latitude)
            return center.meters(to: corner) <= height / 2 && point.meters(to: corner) <= width / 2
                ? center.meters(to: point) : nil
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
            return isInside ? center.meters(to: point) : nil
        }
    }

    /// The cells that hold every point inside.
    func bounds(around center: GeoPoint) -> GeoBounds {
        let (across, along) = reach(from: center)
        let (west, east) = (center.longitude - across, center.longitude + across)
        let columns = Self.cells(west, east, limit: 180)
        var beyond = columns
        if west <= -180 { beyond = Self.cells(west + 360, 180, limit: 180) }
        if east >= 180 { beyond = Self.cells(-180, west <= -180 ? 180 : east - 360, limit: 180) }
        return GeoBounds(
            rows: Self.cells(center.latitude - along, center.latitude + along, limit: GeoPoint.latitudeMax),
            columns: columns, wrappedColumns: beyond)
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

/// A square of 2^`shift` by 2^`shift` cells, whose geohashes are one range.
struct GeoSquare {
    /// The lowest geohash.
    let start: UInt64
    let shift: UInt64

    var end: UInt64 { start + 1 << (2 * shift) }

    /// `index` is in `0..<4`; their geohashes ascend with it.
    func quarter(_ index: UInt64) -> GeoSquare {
        GeoSquare(start: start + index << (2 * shift - 2), shift: shift - 1)
    }

    /// No point of the square is nearer to `center` than the first distance, or farther than the second.
    func meters(from center: GeoPoint) -> (least: Double, most: Double) {
        let (row, column) = GeoPoint.cells(of: start)
        let half = (1 as UInt64) << shift / 2
        let middle = GeoPoint(row: row + half, column: column + half)
        // The way from the middle along its parallel and then along a meridian, and two meters for rounding.
        let degrees = 360 * cos(middle.latitude * GeoPoint.radiansPerDegree) + 2 * GeoPoint.latitudeMax
        let share = Double(half + 1) / Double(1 << GeoPoint.bits)
        let reach = share * degrees * GeoPoint.radiansPerDegree * GeoPoint.earthRadiusMeters + 2
        let meters = center.meters(to: middle)
        return (meters - reach, meters + reach)
    }
}

/// A bounding box in cells.
struct GeoBounds {
    let rows: ClosedRange<UInt64>
    let columns: ClosedRange<UInt64>
    /// Those beyond the 180th meridian; `columns` again if the box does not cross it.
    let wrappedColumns: ClosedRange<UInt64>

    @inline(__always) func contains(row: UInt64, column: UInt64) -> Bool {
        rows.contains(row) && (columns.contains(column) || wrappedColumns.contains(column))
    }

    func contains(_ square: GeoSquare) -> Bool {
        let (rows, columns) = Self.sides(of: square)
        return rows.clamped(to: self.rows) == rows
            && (columns.clamped(to: self.columns) == columns
                || columns.clamped(to: wrappedColumns) == columns)
    }

    func overlaps(_ square: GeoSquare) -> Bool {
        let (rows, columns) = Self.sides(of: square)
        return rows.overlaps(self.rows)
            && (columns.overlaps(self.columns) || columns.overlaps(wrappedColumns))
    }

    /// Up to eight squares that cover the box, in ascending order.
    var cover: [GeoSquare] {
        let widest = max(rows.count, columns.count, wrappedColumns.count)
        let shift = UInt64(Int.bitWidth - widest.leadingZeroBitCount)
        var squares: [GeoSquare] = []
        squares.reserveCapacity(8)
        // A side is shorter than a square, so each square holds a corner.
        for corner in 0..<8 {
            let side = corner < 4 ? columns : wrappedColumns
            let row = corner & 1 == 0 ? rows.lowerBound : rows.upperBound
            let column = corner & 2 == 0 ? side.lowerBound : side.upperBound
            let start = GeoPoint.interleave(
                latitude: (row >> shift) << shift, longitude: (column >> shift) << shift)
            let place = squares.firstIndex { $0.start >= start } ?? squares.count
            if place == squares.count || squares[place].start != start {
                squares.insert(GeoSquare(start: start, shift: shift), at: place)
            }
        }
        return squares
    }

    private static func sides(of square: GeoSquare) -> (
        rows: ClosedRange<UInt64>, columns: ClosedRange<UInt64>
    ) {
        let (row, column) = GeoPoint.cells(of: square.start)
        let last = (1 as UInt64) << square.shift - 1
        return (row...row + last, column...column + last)
    }
}
