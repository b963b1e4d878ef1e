import Hooks
import Reactor
import Synchronization
import Wire

/// The texts of the scripts that nodes have accepted from clients, by digest. Shared by all threads of a proxy.
///
/// A client sends a text once and expects the server to have it from then on. Behind the proxy that one server is every node there
/// is or will be, so the proxy supplies the text where a node lacks it.
final class ScriptTexts: Sendable {
    final class Script: Sendable {
        let digest: SHA1
        let text: [UInt8]
        fileprivate let isKept = Atomic(false)
        /// In nanoseconds of the monotonic clock.
        fileprivate let lastUse = Atomic<UInt64>(0)

        fileprivate init(digest: SHA1, text: [UInt8]) { (self.digest, self.text) = (digest, text) }

        func has(_ other: RawSpan) -> Bool {
            let text = text
            return other.isEqual(to: text.span.raw)
        }

        func noteUse(at now: Instant) { lastUse.store(now.nanoseconds, ordering: .relaxed) }
    }

    private struct Contents {
        var scripts: [SHA1: Script] = [:]
        var bytes = 0

        mutating func drop(_ script: Script) {
            scripts[script.digest] = nil
            bytes -= script.text.count
            script.isKept.store(false, ordering: .relaxed)
        }
    }

    /// Beyond either limit, the least recently used scripts are dropped until a tenth of the room is free.
    static let countMax = 10_000
    static let bytesMax = 64 << 20

    private let contents = Mutex(Contents())
    /// Grows whenever a script is added or dropped.
    let version = Atomic(0)

    var size: (count: Int, bytes: Int) { contents.withLock { ($0.scripts.count, $0.bytes) } }

    subscript(digest: SHA1) -> Script? { contents.withLock { $0.scripts[digest] } }

    /// A node has accepted the script from a client. From now on, every user with EVALSHA can run it.
    func keep(_ script: Script, at now: Instant) {
        script.noteUse(at: now)
        guard !script.isKept.load(ordering: .relaxed) else { return }
        contents.withLock { contents in
            guard contents.scripts[script.digest] == nil else { return }
            if contents.scripts.count >= Self.countMax || contents.bytes + script.text.count > Self.bytesMax {
                let uses = contents.scripts.values.map { ($0.lastUse.load(ordering: .relaxed), $0) }
                for (_, old) in uses.sorted(by: { $0.0 < $1.0 })
                where contents.scripts.count > Self.countMax / 10 * 9
                    || contents.bytes + script.text.count > Self.bytesMax / 10 * 9
                {
                    contents.drop(old)
                }
            }
            contents.scripts[script.digest] = script
            contents.bytes += script.text.count
            script.isKept.store(true, ordering: .relaxed)
            version.add(1, ordering: .releasing)
        }
    }

    /// A node has accepted SCRIPT FLUSH.
    func flush() {
        contents.withLock { contents in
            for script in Array(contents.scripts.values) { contents.drop(script) }
            version.add(1, ordering: .releasing)
        }
    }
}

/// One thread's view of the `ScriptTexts`, which takes their lock only for a script that it has not seen since they last changed.
final class KnownScripts {
    private static let recentMax = 8

    let texts: ScriptTexts
    private var version = 0
    /// Also the digests that have no text. At most `ScriptTexts.countMax`.
    private var byDigest: [SHA1: ScriptTexts.Script?] = [:]
    /// The latest kept scripts that came as text. Comparing with them is faster than a digest.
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

    /// The script to `keep` if a node accepts this text. Nil if it would take more than half of the room.
    func script(withText text: RawSpan) -> ScriptTexts.Script? {
        guard text.byteCount <= ScriptTexts.bytesMax / 2 else { return nil }
        refresh()
        for script in recent where script.has(text) { return script }
        let digest = SHA1(of: text)
        guard let kept = self[digest] else { return ScriptTexts.Script(digest: digest, text: text.copied()) }
        recent = recent.suffix(Self.recentMax - 1) + [kept]
        return kept
    }
}
