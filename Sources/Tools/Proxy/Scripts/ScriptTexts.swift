import Hooks
import Reactor
import Synchronization
import Wire

/// The texts of the scripts that clients have sent, by digest. Shared by all threads of a proxy.
///
/// A client sends a text once and expects the server to have it from then on. Behind the proxy that one server is every node there
/// is or will be, so the proxy loads the text wherever its digest goes.
final class ScriptTexts: Sendable {
    final class Script: Sendable {
        let digest: SHA1
        let text: [UInt8]
        /// A node has compiled it.
        let isAccepted = Atomic(false)
        /// In nanoseconds of the monotonic clock.
        fileprivate let lastUse = Atomic<UInt64>(0)
        /// The `epoch` in which a client last sent the text.
        fileprivate let sentIn = Atomic(0)

        fileprivate init(digest: SHA1, text: [UInt8]) { (self.digest, self.text) = (digest, text) }

        func has(_ other: RawSpan) -> Bool {
            let text = text
            return other.isEqual(to: text.span.raw)
        }

        func noteUse(at now: Instant) { lastUse.store(now.nanoseconds, ordering: .relaxed) }
    }

    /// Beyond either limit, the least recently used scripts are dropped until a tenth of the room is free.
    static let countMax = 10_000
    static let bytesMax = 64 << 20

    private let contents = Mutex<(scripts: [SHA1: Script], bytes: Int)>(([:], 0))
    /// Grows whenever a script is added or dropped.
    let version = Atomic(0)
    /// Grows whenever nodes may have lost scripts that they had.
    private let epochs = Atomic(0)

    var epoch: Int { epochs.load(ordering: .relaxed) }
    var size: (count: Int, bytes: Int) { contents.withLock { ($0.scripts.count, $0.bytes) } }

    @discardableResult
    func beginEpoch() -> Int { epochs.add(1, ordering: .relaxed).newValue }

    subscript(digest: SHA1) -> Script? { contents.withLock { $0.scripts[digest] } }

    /// Nil if the text alone would take more than half of the room.
    func keep(_ text: RawSpan, at now: Instant) -> Script? {
        guard text.byteCount <= Self.bytesMax / 2 else { return nil }
        let digest = SHA1(of: text)
        if let known = self[digest] { return known }
        let script = Script(digest: digest, text: text.copied())
        script.noteUse(at: now)
        return contents.withLock { contents in
            if let known = contents.scripts[digest] { return known }
            if contents.scripts.count >= Self.countMax || contents.bytes + script.text.count > Self.bytesMax {
                let uses = contents.scripts.values.map { ($0.lastUse.load(ordering: .relaxed), $0) }
                for (_, old) in uses.sorted(by: { $0.0 < $1.0 })
                where contents.scripts.count > Self.countMax / 10 * 9
                    || contents.bytes + script.text.count > Self.bytesMax / 10 * 9
                {
                    contents.scripts[old.digest] = nil
                    contents.bytes -= old.text.count
                }
            }
            contents.scripts[digest] = script
            contents.bytes += script.text.count
            version.add(1, ordering: .releasing)
            return script
        }
    }

    func noteSent(_ script: Script, at now: Instant) {
        script.noteUse(at: now)
        script.sentIn.store(epoch, ordering: .relaxed)
    }

    /// A node has refused the text.
    func dropUnlessAccepted(_ digest: SHA1) {
        contents.withLock { contents in
            guard let script = contents.scripts[digest], !script.isAccepted.load(ordering: .relaxed) else {
                return
            }
            contents.scripts[digest] = nil
            contents.bytes -= script.text.count
            version.add(1, ordering: .releasing)
        }
    }

    /// The nodes have run a SCRIPT FLUSH that was sent when an epoch began.
    func flush(sentBefore epoch: Int) {
        contents.withLock { contents in
            contents.scripts = contents.scripts.filter { $0.value.sentIn.load(ordering: .relaxed) >= epoch }
            contents.bytes = contents.scripts.values.reduce(0) { $0 + $1.text.count }
            version.add(1, ordering: .releasing)
        }
        beginEpoch()
    }
}

/// One thread's view of the `ScriptTexts`, which takes their lock only for a script that it has not seen since they last changed.
final class KnownScripts {
    private static let recentMax = 8

    let texts: ScriptTexts
    private var version = 0
    /// Also the digests that have no text. At most `ScriptTexts.countMax`.
    private var byDigest: [SHA1: ScriptTexts.Script?] = [:]
    /// The latest that came as text. Comparing with them is faster than a digest.
    private var recent: [ScriptTexts.Script] = []

    init(_ texts: ScriptTexts) { self.texts = texts }

    /// Lets go of what may have been dropped.
    func refresh() {
        let latest = texts.version.load(ordering: .acquiring)
        guard latest != version || byDigest.count >= ScriptTexts.countMax else { return }
        (version, byDigest, recent) = (latest, [:], [])
    }

    subscript(digest: SHA1) -> ScriptTexts.Script? {
        refresh()
        if let known = byDigest[digest] { return known }
        let script = texts[digest]
        byDigest[digest] = .some(script)
        return script
    }

    /// A client sends a text. Its next request may already use the digest, so it is kept before any node has answered.
    func keep(_ text: RawSpan, at now: Instant) -> ScriptTexts.Script? {
        refresh()
        var found: ScriptTexts.Script?
        for script in recent where script.has(text) { found = script }
        guard let script = found ?? texts.keep(text, at: now) else { return nil }
        if found == nil { recent = recent.suffix(Self.recentMax - 1) + [script] }
        texts.noteSent(script, at: now)
        return script
    }
}
