/// How far a load is.
package struct LoadFigures: Sendable {
    package init() {}

    package var startedSeconds: Int64 = 0
    package var bytesTotal = 0
    package var bytesLoaded = 0
    /// What the server that wrote the file used then, as the file says; 0 where it does not.
    package var usedMemory = 0
    package var secondsLeft: Int64 = 0
    /// Keys of the snapshot: stored, and passed over because their time was over.
    package var keysLoaded = 0
    package var keysExpired = 0

    package var percent: Double { bytesTotal == 0 ? 0 : Double(bytesLoaded) / Double(bytesTotal) * 100 }
}

extension LoadFigures {
    /// So much of so much in the time since then.
    package init(startedSeconds: Int64, bytesTotal: Int, bytesLoaded: Int, nowSeconds: Int64) {
        self.startedSeconds = startedSeconds
        self.bytesTotal = bytesTotal
        self.bytesLoaded = min(bytesLoaded, bytesTotal)
        let elapsed = nowSeconds - startedSeconds
        // In the first second there is nothing to judge by: one second, as Redis.
        let bytesLeft = Double(bytesTotal - self.bytesLoaded)
        secondsLeft =
            elapsed <= 0
            ? 1 : Int64((Double(elapsed) * bytesLeft / Double(max(1, self.bytesLoaded))).rounded(.up))
    }
}
