import Wire

/// What lies behind the last record of an increment that can be read, looked through piece by piece: a crash leaves the beginning
/// of a record, room and zeros; anything else has been damaged later. Holds none of it, however long it is.
struct LogRemains {
    /// Where the first whole line with a checksum of this file stands, counted from the beginning of what remains.
    private(set) var firstCheck: Int?
    /// The most that a line says is synced.
    private(set) var synced = 0
    /// Whether what is there is the beginning of a record, or nothing, and then room for more, or zeros: a file system may
    /// have made the file longer before a power cut than what had reached the disk.
    private(set) var isCutOff = false
    /// Bytes of the file's records before what remains: a line with a checksum says where it stands.
    private let origin: Int
    /// Bytes that have been looked through and are not presented again.
    private var passed = 0

    /// What remains behind so many bytes of records.
    init(behind bytes: Int) { origin = bytes }

    /// Looks through the next bytes. Returns how many of them need not be presented again: the longest line may begin in the rest.
    mutating func take(_ bytes: RawSpan) -> Int {
        // What was refused stays so whatever follows: only more room or zeros let it count as cut off.
        isCutOff =
            passed == 0
            ? Self.isCutOff(bytes) : isCutOff && LogRoom.start(in: bytes) <= LogAnnotation.checkLength
        for index in 0..<bytes.byteCount
        where bytes.byte(at: index) == LogRoom.filler && index > 0 && bytes.byte(at: index - 1) == 0x0A {
            look(at: bytes.from(index), passed + index)
        }
        let taken = max(0, bytes.byteCount - LogAnnotation.checkLength)
        passed += taken
        return taken
    }

    /// Looks at what begins as an annotation does.
    private mutating func look(at bytes: RawSpan, _ place: Int) {
        if bytes.byteCount >= LogAnnotation.syncedLength,
            let bytes = LogAnnotation.synced(in: bytes.extracting(0..<LogAnnotation.syncedLength))
        {
            synced = max(synced, bytes)
        }
        if firstCheck == nil, bytes.byteCount >= LogAnnotation.checkLength,
            let check = LogAnnotation.check(in: bytes.extracting(0..<LogAnnotation.checkLength)),
            check.place == UInt32(truncatingIfNeeded: origin + place)
        {
            firstCheck = place
        }
    }

    private static func isCutOff(_ bytes: RawSpan) -> Bool {
        let end = LogRoom.start(in: bytes)
        if end == bytes.byteCount { return false }
        if end == 0 { return true }
        var scanner = LogScanner(verifying: false)
        var ranges: [ArgumentRange] = []
        return scanner.next(bytes.extracting(0..<end), appendingTo: &ranges) == .incomplete
    }
}
