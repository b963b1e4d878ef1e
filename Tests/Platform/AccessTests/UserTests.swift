import Commands
import Testing
import Wire

@testable import Access

func bytes(_ text: String) -> [UInt8] { Array(text.utf8) }
func words(_ text: String) -> [[UInt8]] { text.split(separator: " ").map { Array($0.utf8) } }

func makeUser(_ rules: String) throws -> User {
    var users = UserTable()
    try users.set(bytes("u"), rules: words(rules))
    return try #require(users[bytes("u")])
}

/// `ok`, or the reason and the object of the denial.
func verdict(_ user: User, _ request: String) -> String {
    var (text, ranges) = ([UInt8](), [ArgumentRange]())
    for word in words(request) {
        ranges.append(ArgumentRange(offset: UInt32(text.count), length: UInt32(word.count)))
        text += word
    }
    let arguments = Arguments(bytes: text.span.raw, ranges: ranges.span)
    guard let command = CommandTable.find(arguments[0]) else { return "unknown" }
    return user.check(command, arguments).map { "\($0.reason) \($0.object.text)" } ?? "ok"
}

@Suite struct UserTests {
    @Test(arguments: [
        ("+get ~a*", "GET ab", "ok"), ("+get ~a*", "GET b", "key b"), ("+get ~a*", "SET a 1", "command set"),
        ("+@all %R~a", "SET a 1", "key a"), ("+@all %W~a", "SET a 1", "ok"),
        ("+@all %W~a", "SET a 1 GET", "key a"), ("+@all %W~a", "STRLEN a", "ok"),
        ("+@all %R~a %W~a*", "INCR a", "key a"), ("+@all %R~a %W~a", "INCR a", "ok"),
        ("+@all %R~a %W~b", "COPY a b", "ok"), ("+@all %R~a %W~b", "COPY b a", "key b"),
        ("(+mget ~a) (+mget ~b)", "MGET a b", "key b"), ("+get ~a (+set ~b)", "SET a 1", "key a"),
        ("+config -config|set", "CONFIG SET a b", "command config|set"),
        ("+config|get", "CONFIG GET a", "ok"),
        ("+select|0", "SELECT 0", "ok"), ("+select|0", "SELECT 1", "command select"),
        ("-@all", "AUTH x", "ok"),
        ("+@all &n*", "PUBLISH news x", "ok"), ("+@all &n*", "SUBSCRIBE news x", "channel x"),
        ("+@all &n*", "PSUBSCRIBE n*", "ok"), ("+@all &n*", "PSUBSCRIBE ne*", "channel ne*"),
        ("+@all &n*", "SPUBLISH news x", "ok"), ("+@all", "UNSUBSCRIBE x", "ok"),
        ("+@all ~a", "MIGRATE h 1 x 0 1 KEYS a b", "key b"), ("+@all ~a", "WATCH a b", "key b"),
        ("+@all ~a", "MEMORY USAGE b", "key b"), ("+@all -flushdb", "MCFLUSH 1", "command flushdb"),
    ])
    func checks(rules: String, request: String, expected: String) throws {
        #expect(verdict(try makeUser(rules), request) == expected)
    }

    @Test func aFailedChangeChangesNothing() throws {
        var users = UserTable()
        try users.set(bytes("u"), rules: words("on >a +get"))
        let before = users
        #expect(throws: RuleError.self) { try users.set(bytes("u"), rules: words("off +set +nothing")) }
        #expect(throws: RuleError.self) { try users.set(bytes("v"), rules: words("(+get")) }
        #expect(users == before)
    }

    @Test func passwordsAreComparedWhole() throws {
        var users = UserTable()
        try users.set(bytes("u"), rules: words("on >secret >other"))
        for guess in ["", "secre", "secret ", "secretsecret", "Secret"] {
            #expect(users.authenticate(name: bytes("u"), password: bytes(guess)) == nil)
        }
        #expect(users.authenticate(name: bytes("u"), password: bytes("secret"))?.name == "u")
        try users.set(bytes("u"), rules: words("off"))
        #expect(users.authenticate(name: bytes("u"), password: bytes("other")) == nil)
    }

    @Test func aUserCreatedAgainIsAnotherUser() throws {
        var users = UserTable()
        try users.set(bytes("u"), rules: [])
        let first = try #require(users[bytes("u")])
        try users.set(bytes("u"), rules: words("on"))
        #expect(users.current(first)?.isEnabled == true)
        let existed = users.remove(bytes("u"))
        try users.set(bytes("u"), rules: [])
        #expect(existed && users.current(first) == nil)
    }

    @Test(arguments: 0..<100 as Range<UInt64>)
    func aSavedUserHasTheSamePermissions(seed: UInt64) throws {
        let rules = words(
            """
            on off nopass >a resetpass reset ~a* %R~b %W~b %R~* %W~* allkeys resetkeys &n* allchannels resetchannels \
            +@all -@all +@read -@read +@string -@write +get -get +set +config -config +config|get -config|get \
            +select|0 -select (+set) (%R~b) clearselectors
            """)
        var (users, state) = (UserTable(), seed)
        try users.set(bytes("u"), rules: [])
        for _ in 0..<20 {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            // A pattern after `allkeys` is refused, which leaves the user as it was.
            try? users.set(bytes("u"), rules: [rules[Int(state >> 33) % rules.count]])
        }
        let loaded = try ACLFile.read(ACLFile.contents(of: users), into: UserTable(), hasAllChannels: true)
        #expect(loaded == users)
        let (before, after) = (try #require(users[bytes("u")]), try #require(loaded[bytes("u")]))
        for request in [
            "GET a", "SET b 1", "INCR b", "CONFIG GET a", "CONFIG REWRITE", "SELECT 0", "PUBLISH n 1",
        ] {
            #expect(verdict(before, request) == verdict(after, request))
        }
    }

    @Test func anErrorInAFileNamesTheLineButNoPassword() {
        let failure = #expect(throws: ACLFile.Failure.self) {
            try ACLFile.read(bytes("# users\n\nuser a <secret\n"), into: UserTable(), hasAllChannels: false)
        }
        #expect(failure?.line == 3 && failure?.text.contains("secret") == false)
    }
}
