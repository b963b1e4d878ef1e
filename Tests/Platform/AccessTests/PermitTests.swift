import Commands
import Testing
import Wire

@testable import Access

@Suite struct PermitTests {
    /// What moves a command's keys, or changes what it does to them.
    private static let options = words("0 1 2 3 get by store storedist streams keys group ifeq set db")

    /// Requests of every command, whose arguments are allowed keys, options, and at most one key that is denied.
    @Test(arguments: [
        "+@all ~a* ~?", "+@all ~a* ~? &*", "+@all %R~* ~a*", "+@all %W~* %R~a*", "+@read ~*", "+@all ~*",
        "+@all ~a* ~? ~*t* ~by ~keys ~group ~ifeq ~db", "-@all +get +select|0 ~a* (+set ~z*)",
        "+@all -flushdb ~* &a",
    ])
    func itCoversNothingThatTheFullCheckDenies(rules: String) throws {
        let user = User(copying: try makeUser(rules))
        var (state, covered) = (UInt64(1), 0)
        func draw(_ bound: Int) -> Int {
            state = state &* 6_364_136_223_846_793_005 &+ 1
            return Int(state >> 33) % bound
        }
        for spec in CommandTable.specs {
            for _ in 0..<(spec.flags.contains(.movableKeys) ? 600 : 60) {
                var request = [bytes(spec.name)]
                for _ in 0..<draw(9) {
                    request.append(draw(2) == 0 ? bytes("ab") : Self.options[draw(Self.options.count)])
                }
                if draw(4) > 0 { request.insert(bytes("zz"), at: 1 + draw(request.count)) }
                var (text, ranges) = ([UInt8](), [ArgumentRange]())
                for word in request {
                    ranges.append(ArgumentRange(offset: UInt32(text.count), length: UInt32(word.count)))
                    text += word
                }
                let arguments = Arguments(bytes: text.span.raw, ranges: ranges.span)
                guard user.permit.covers(spec.id, arguments) else { continue }
                covered += 1
                if user.checkSelectors(spec.id, arguments, database: 0) != nil {
                    Issue.record("covered, but denied: \(request.map(\.text))")
                }
            }
        }
        #expect(covered > 0)
    }

    @Test func whatItLeavesOutGetsTheFullCheck() throws {
        let long = String(repeating: "x", count: 300)
        let user = try makeUser(
            "+get ~\(long) ~[ab] " + (0..<100).map { "~key:\($0)" }.joined(separator: " "))
        for key in [long, "b", "key:0", "key:99"] { #expect(verdict(user, "GET \(key)") == "ok") }
        #expect(verdict(user, "GET key:100") == "key key:100")
        #expect(verdict(try makeUser("+get ~* db=1"), "GET a") == "database get")
    }
}
