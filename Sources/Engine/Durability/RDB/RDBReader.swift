import Wire

/// Reads a file item by item, from bytes that are given to it piece by piece.
///
/// It asks for bytes (`wanted`), is given them (`take`), and holds those from the item it stands at to the end of what was
/// read: a block or two, or as much as the longest value takes. With `nextUnit`, that is the longest element.
package struct RDBReader: ~Copyable, Sendable {
    /// Why it cannot go on, and the offset in the file of the item that is to blame.
    package struct Failure: Error, Equatable, Sendable {
        /// What is wrong.
        package let error: RDBError
        /// Where the item begins.
        package let offset: Int

        /// A failure at an offset.
        package init(_ error: RDBError, at offset: Int) {
            self.error = error
            self.offset = offset
        }
    }

    /// Bytes asked for at a time.
    package static let blockBytes = 1 << 20

    private(set) var fileSize: Int
    /// Whether values of foreign types are passed over instead of refused.
    let passesForeign: Bool
    /// The file's version; 0 before the header has been read.
    package private(set) var version = 0
    /// The file from `windowStart` on.
    var window = ByteBuffer()
    private(set) var windowStart = 0
    /// Where in the window the item begins and ends that was read last.
    private(set) var itemStart = 0
    private(set) var itemEnd = 0
    private var needed = RDB.headerLength
    private(set) var splitter = RDBSplitter()
    private(set) var templates = HashTemplates()

    /// A reader at the beginning of a file.
    package init(fileSize: Int, passesForeign: Bool = false) {
        self.fileSize = fileSize
        self.passesForeign = passesForeign
    }

    /// Where in the file the item begins that was read last.
    package var itemOffset: Int { windowStart + itemStart }
    /// Where in the file the item ends that was read last.
    package var itemEndOffset: Int { windowStart + itemEnd }

    /// Which bytes to read next: never beyond the file's end, and a whole block unless the file ends.
    package var wanted: Range<Int> {
        let start = windowStart + window.count
        let length = max(RDBReader.blockBytes, needed - (window.count - itemEnd))
        return start..<min(fileSize, start + length)
    }

    /// The bytes of `wanted`, or the first part of them. What lies before the end of the last item is forgotten.
    package mutating func take(_ bytes: RawSpan) {
        forget()
        window.append(bytes)
    }

    /// The same, written by `fill` where they are wanted. It answers how many there were, or a negative number, which is
    /// handed on.
    package mutating func take(_ fill: (inout MutableRawSpan) -> Int) -> Int {
        let count = wanted.count
        forget()
        return window.append(upTo: count, fill)
    }

    /// A stream of unknown size has ended with the bytes taken so far. `next` never asks for more afterwards.
    mutating func endInput() { fileSize = windowStart + window.count }

    /// Gives the window away, and keeps a copy of what lies behind the last item.
    mutating func takeWindow() -> ByteBuffer {
        var taken = ByteBuffer(window.bytes.from(itemEnd))
        swap(&taken, &window)
        windowStart += itemEnd
        (itemStart, itemEnd) = (0, 0)
        return taken
    }

    private mutating func forget() {
        window.removePrefix(itemEnd)
        windowStart += itemEnd
        itemStart = 0
        itemEnd = 0
    }

    /// The item behind the last one; nil where it needs the bytes of `wanted`.
    package mutating func next() throws(Failure) -> RDBItem? {
        guard case .item(let item) = try next(splitting: false) else { return nil }
        return item
    }

    /// The same, but a large entry comes in pieces.
    mutating func nextUnit() throws(Failure) -> RDBUnit? { try next(splitting: true) }

    @inline(__always)
    private mutating func next(splitting: Bool) throws(Failure) -> RDBUnit? {
        if version == 0, try !readHeader() { return nil }
        if window.count - itemEnd < needed, windowStart + window.count < fileSize { return nil }
        needed = 0
        itemStart = itemEnd
        let (start, version, passing, limit) = (windowStart, version, passesForeign, fileSize - windowStart)
        do throws(RDBError) {
            let unit = try Self.unit(
                window, at: &itemEnd, limit, splitting ? start : nil, &splitter, version, templates, passing)
            if RDB.hasTemplates(version), case .item(let item) = unit { try followTemplates(item) }
            return unit
        } catch {
            try waitForMore(error)
            return nil
        }
    }

    @inline(never)
    private mutating func followTemplates(_ item: RDBItem) throws(RDBError) {
        let fileBytes = itemEndOffset
        var known = exchange(&templates, with: HashTemplates())
        defer { templates = known }
        switch item {
        case .template(let range): try known.add(window.bytes.extracting(range), fileBytes: fileBytes)
        case .entry(let entry) where RDBType.refersToTemplate(entry.type):
            let copied = try known.noteCopy(for: entry, in: window.bytes, fileBytes: fileBytes)
            splitter.addEffort(copied)
        default: break
        }
    }

    /// Advances `offset` unless it throws. Splits only if it is told the `windowStart`.
    @inline(__always)
    private static func unit(
        _ window: borrowing ByteBuffer, at offset: inout Int, _ limit: Int, _ windowStart: Int?,
        _ splitter: inout RDBSplitter, _ version: Int, _ templates: HashTemplates, _ passing: Bool
    ) throws(RDBError) -> RDBUnit {
        var cursor = RDBCursor(window.bytes, at: offset, limit: limit)
        let unit: RDBUnit
        if let windowStart {
            unit = try splitter.next(
                &cursor, windowStart: windowStart, version: version, templates, passing: passing)
        } else {
            unit = .item(try cursor.item(version: version, templates, passing: passing, wholeBytesMax: nil))
        }
        offset = cursor.offset
        return unit
    }

    private mutating func readHeader() throws(Failure) -> Bool {
        do throws(RDBError) {
            var cursor = RDBCursor(window.bytes)
            let found = try cursor.header()
            version = found
            (itemEnd, needed) = (RDB.headerLength, 0)
            return true
        } catch {
            try waitForMore(error)
            return false
        }
    }

    /// An item that is not all there waits for the rest, if the file has it.
    private mutating func waitForMore(_ error: RDBError) throws(Failure) {
        let offset = splitter.isInsideEntry ? splitter.entryOffset : itemOffset
        guard case .tooShort(let end) = error else { throw Failure(error, at: offset) }
        guard windowStart + end <= fileSize, windowStart + window.count < fileSize else {
            throw Failure(.tooShort(needed: windowStart + end), at: offset)
        }
        // Each attempt walks an item from its start, so a long one is tried again only with twice the bytes.
        let held = window.count - itemEnd
        needed = max(end - itemEnd, held > Self.blockBytes ? 2 * held : 0)
    }
}
