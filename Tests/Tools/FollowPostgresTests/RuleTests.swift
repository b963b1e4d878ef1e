import Testing

@testable import FollowPostgres

func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }

@Suite struct RuleTests {
    @Test(arguments: [
        ("t=p:{id}", "p:1", "p:*", "p:"), ("t={a}={b}", "1=2", "*=*", ""), ("t=all", "all", "all", "all"),
        ("t=u:{{{id}}}:x", "u:{1}:x", "u:{*}:x", "u:{"),
        (#"t=[*]\?{a}"#, #"[*]\?1"#, #"\[\*\]\\\?*"#, #"[*]\?"#),
    ])
    func templates(source: String, name: String, pattern: String, prefix: String) throws {
        let rule = try Rule(.key, source)
        #expect(
            [rule.name([[0x31], [0x32]]), rule.pattern, rule.prefix].map(text) == [name, pattern, prefix])
    }

    @Test(arguments: [
        "", "t", "t=", "=p", "t=p{", "t=p}", "t=p{}", "t=p{a{b}}", "t=p{a}}", "t={a}{b}", "t=p\0",
    ])
    func mistakes(source: String) { #expect(throws: FollowError.self) { try Rule(.key, source) } }

    @Test func aFile() throws {
        let rules = try Rule.parse(file: "# Shop\r\n\n  key\ta='b {c}' \r\ntag a={c}")
        #expect(rules.map(\.description) == ["key a=b {c}", "tag a={c}"])
        let error = #expect(throws: FollowError.self) { try Rule.parse(file: "\nkeys a=b") }
        #expect(error?.description.hasPrefix("line 2:") == true)
    }
}
