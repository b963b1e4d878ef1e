import CoronetClient
import Testing

@testable import CoronetCache

@Suite struct NearCacheTests {
    private let cache = NearCache<Int>(.tracked(maxAge: .seconds(600), maxBytes: 10_000))

    /// Reads a key, and on a miss inserts `value` after `meanwhile`. Returns what was found.
    @discardableResult
    private func read(_ key: String, insert value: Int? = nil, size: Int = 100, meanwhile: () -> Void = {})
        -> Int?
    {
        switch cache.find(key) {
        case .found(let found): return found
        case .missing(let ticket):
            meanwhile()
            if let value { cache.insert(key, value, size: size, ticket) }
            cache.release(key, ticket)
            return nil
        }
    }

    @Test(arguments: [["a"], nil])
    func aReplyThatAnInvalidationOvertookIsNotKept(_ keys: [String]?) {
        read("a", insert: 1) {
            cache.invalidate(keys)
            _ = cache.find("a")
        }
        #expect(read("a", insert: 2) == nil)
        #expect(read("a") == 2)
    }

    @Test func theSizeIsBoundedAndUsedEntriesStay() {
        read("used", insert: 0)
        for key in 0..<500 {
            read("\(key)", insert: key)
            #expect(read("used") == 0)
        }
        #expect((10...43).contains((0..<500).reversed().count { read("\($0)") != nil }))
        read("large", insert: 1, size: 6000)
        #expect(read("large") == nil)
    }

    @Test func keysThatOnlyUnicodeEquatesStayApart() {
        read("\u{E9}", insert: 1)
        #expect(read("e\u{301}") == nil)
    }

    @Test(arguments: ["plain", "{tag}x", "a}b", "a{b", "{}x", ""])
    func aCompanionLiesInTheSlotAskedFor(_ key: String) {
        #expect(HashSlot.of(companion(of: key, ":lease")) == HashSlot.of(key))
        #expect(HashSlot.of(companion(of: key, "#1", slot: 16383)) == 16383)
    }
}
