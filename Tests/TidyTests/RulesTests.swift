import Testing

/// A rule that never complains proves nothing: each is shown a bad sample.
@Suite struct RulesTests {
    private func file(_ path: String, _ text: String) -> SourceFile { SourceFile(path: path, text: text) }

    @Test func strippingKeepsCodeOnly() {
        let text = #"""
            let a = "x // \" y" // try!
            /* one /* two */ try! */ let b = #"try! "quoted" "# + c
            """#
        #expect(
            SourceFile(path: "Sources/Engine/Wire/A.swift", text: text).places(
                of: /try!|quoted|two/, near: [" "]
            ).isEmpty)
        #expect(
            SourceFile(path: "Sources/Engine/Wire/A.swift", text: text).places(
                of: /let b =.*\+ c/, near: ["let"]
            ).count == 1
        )
    }

    @Test func aBoundThatDoesNotSayWhetherItVaries() {
        let text = """
            static let countMax = 256
            private static var bytesMax: Int { 64 << 10 }
            if buffer.capacity <= 1 << 18 { keep() }
            static let stored = Bound.varied(8, atLeast: 1)
            static var varied: Int { 1 << Bound.varied(6, atLeast: 2) }
            static var fixed: Int { Bound.fixed(16, .scale) }
            if count > Bound.varied(64, atLeast: 1), count > 1 { keep() }
            """
        let places = Rules.boundsSayWhetherTheyVary([file("Sources/Server/Node/A.swift", text)]).map {
            $0.split(separator: ":")[1]
        }
        #expect(places == ["1", "2", "3", "4"])
        #expect(Rules.boundsSayWhetherTheyVary([file("Sources/Tools/Bench/A.swift", text)]).isEmpty)
    }

    @Test func anUpwardImport() {
        #expect(
            Rules.importsStayInBorders([
                file("Sources/Engine/Wire/A.swift", "import Glibc\nimport Keyspace\n")
            ])
                == ["Sources/Engine/Wire/A.swift:2: Wire may not import Keyspace"])
        #expect(
            !Rules.importsStayInBorders([file("Sources/Engine/Commands/A.swift", "@testable import Node")])
                .isEmpty)
        #expect(
            !Rules.importsStayInBorders([file("Sources/Engine/Keyspace/A.swift", "import struct Wire.Slot")])
                .isEmpty
        )
        #expect(!Rules.importsStayInBorders([file("Sources/Tools/Attic/A.swift", "")]).isEmpty)
        #expect(Rules.importsStayInBorders([file("Sources/Engine/Wire/A.swift", "// import Node")]).isEmpty)
    }

    @Test(arguments: ["Node", "Replication"]) func aFeatureThatSeesTheCoreOrAnotherFeature(module: String) {
        #expect(
            Rules.importsStayInBorders([file("Sources/Features/Cluster/A.swift", "import \(module)")]).count
                == 1)
    }

    @Test(arguments: [
        ("let core: CoreState", 1), ("import Replication", 1), ("import Cluster", 0), ("let a: Step", 0),
    ])
    func coordinationKnowsTooMuch(line: String, complaints: Int) {
        let sources = [
            file("Sources/Server/Node/CoreState/CoreState.swift", "struct CoreState {}"),
            file("Sources/Server/Node/Coordination/Steps/Step.swift", "final class Step {}\n" + line),
        ]
        #expect(Rules.coordinationStaysApart(sources).count == complaints)
    }

    @Test(arguments: [
        ("Node/Clients", "func a(on shard: inout Shard)", 1),
        ("Node/ShardOwner", "func a(_ index: ConnectionIndex)", 1),
        ("Node/CoreBase", "func a(_ state: inout CoreState)", 1),
        ("Node/Clients", "func a(_ base: inout CoreBase)", 0),
        ("Node/CoreBase", "func a(_ body: @escaping CoreState.CoreTask<Void>)", 0),
        ("Node/CoreState", "extension Clients {", 1), ("NodeControl/Clients", "extension Clients {", 1),
    ])
    func aPartOfACoreKnowsTooMuch(folder: String, line: String, complaints: Int) {
        #expect(
            Rules.partsOfACoreStayApart([file("Sources/Server/\(folder)/A.swift", line)]).count == complaints)
    }

    @Test func aRequestPathThatHasGrown() {
        let limits = Rules.requestPathLimits
        let fields = file(
            "Sources/Server/Node/CoreState/CoreState.swift",
            String(repeating: "    var x = 1\n", count: limits.coreFields + 1))
        let extending = file("Sources/Server/Node/B.swift", "extension CoreState {\n}\n")
        for sources in [[fields], Array(repeating: extending, count: limits.coreExtensions + 1)] {
            #expect(Rules.requestPathStaysSmall(sources).count == 1)
        }
        #expect(Rules.requestPathStaysSmall([extending]).isEmpty)
    }

    @Test func aFileInHooksThatNoFeatureUses() {
        let outer = file(
            "Sources/Platform/Hooks/Outer.swift", "package struct Outer {\n    let inner: Inner\n}")
        let inner = file("Sources/Platform/Hooks/Inner.swift", "package struct Inner {}")
        let user = "let outer: Outer"
        #expect(
            Rules.hooksServeFeatures([outer, inner, file("Sources/Server/Node/A.swift", user)]).count == 2)
        #expect(
            Rules.hooksServeFeatures([outer, inner, file("Sources/Features/Admin/A.swift", user)]).isEmpty)
    }

    @Test func unsafeInTheWrongRoom() {
        let line = "let x = unsafe base.load()"
        #expect(Rules.unsafeStaysInItsRooms([file("Sources/Engine/Commands/A.swift", line)]).count == 1)
        #expect(Rules.unsafeStaysInItsRooms([file("Sources/Engine/Wire/Decimal.swift", line)]).count == 1)
        #expect(Rules.unsafeStaysInItsRooms([file("Sources/Engine/Wire/ByteBuffer.swift", line)]).isEmpty)
        #expect(Rules.unsafeStaysInItsRooms([file("Sources/Engine/Memory/A.swift", line)]).isEmpty)
        #expect(Rules.unsafeStaysInItsRooms([file("Sources/Engine/Commands/A.swift", "// unsafe")]).isEmpty)
        #expect(
            Rules.unsafeListIsNeeded([file("Sources/Engine/Wire/ByteBuffer.swift", "let x = 1")]).count == 1)
    }

    @Test(arguments: [
        "import Foundation", "try! f()", "let x = y as! Int", "let x = y!.count", "f(x!)", "let x = y!",
        "a[0]![1]",
        "print(x)", "fatalError()", "preconditionFailure()", "Task { }", "await f()", "DispatchQueue.main",
        "sprintf(buffer)",
    ])
    func aBannedCall(line: String) {
        #expect(Rules.bannedCallsAreNotMade([file("Sources/Server/Node/A.swift", line)]).count >= 1)
    }

    @Test(arguments: [
        "if a != b {}", "guard !x else {}", "let s = \"print(x)!\"", "// try! it", "f(!x)",
        "var fingerprint(x)",
        "func await(reply: Int)", "x ? !a : !b",
    ])
    func notABannedCall(line: String) {
        #expect(Rules.bannedCallsAreNotMade([file("Sources/Server/Node/A.swift", line)]) == [])
    }

    @Test func aFractionOfALimit() {
        let files = ["Sources/Server/Node/A.swift", "Sources/Engine/Keyspace/Eviction/Thresholds.swift"]
        #expect(Rules.limitsAreDividedInOnePlace(files.map { file($0, "let a = limit / 64") }).count == 1)
    }

    @Test func aNoteToOneself() {
        for word in Rules.leftovers {
            #expect(
                Rules.nothingIsLeftOver([file("Sources/Server/Node/A.swift", "// \(word): later")]).count == 1
            )
        }
        #expect(
            Rules.nothingIsLeftOver([file("Sources/Server/Node/A.swift", "// HACKS aside, MAXXXL")]).isEmpty)
    }

    @Test func aLongFile() {
        let long = String(repeating: "let x = 1\n", count: Rules.linesMax + 1)
        #expect(Rules.filesAreShort([file("Sources/Server/Node/A.swift", long)]).count == 1)
        #expect(Rules.filesAreShort([file("Sources/Server/Node/A.swift", "let x = 1\n")]).isEmpty)
    }

    @Test func aModuleWithoutAWord() {
        #expect(
            Rules.modulesIntroduceThemselves([file("Sources/Engine/Wire/Slot.swift", "// a\n// b\n")]).count
                == 1)
        #expect(
            Rules.modulesIntroduceThemselves([file("Sources/Engine/Wire/Wire.swift", "import X\n")]).count
                == 1)
        #expect(
            Rules.modulesIntroduceThemselves([file("Sources/Engine/Wire/Wire.swift", "// a\n// b\n")]).isEmpty
        )
    }

    @Test func aFileThatNothingUses() {
        let user = file("Sources/Server/Node/A.swift", "struct User { let slot: Slot }")
        let used = file("Sources/Server/Node/B.swift", "struct Slot {}\nfunc alone(_ user: User) {}")
        let unused = file("Sources/Server/Node/C.swift", "extension Slot { func nobodyCallsThis() {} }")
        #expect(
            Rules.filesAreUsed([user, used, unused])
                == [
                    "Sources/Server/Node/A.swift", "Sources/Server/Node/C.swift",
                ].map { "\($0): nothing that it declares is named elsewhere" }.filter {
                    !$0.contains("A.swift")
                })
        #expect(Rules.filesAreUsed([unused], by: ["x.nobodyCallsThis()"]).isEmpty)
    }

    @Test func aCommandWithoutTest() {
        let specs = file(
            "Sources/Engine/CommandSpecs/Table/Families/X.swift",
            """
            CommandSpec(.get, "get", 2)
                .summary("Reads.", "O(1)")
            CommandSpec(
                .nosuch, "nosuch", 2)
            """)
        #expect(
            Rules.commandsAreDocumentedAndTested([specs], replies: ["# x\nGET k\n"]) == [
                "Sources/Engine/CommandSpecs/Table/Families/X.swift: nosuch has no summary",
                "Sources/Engine/CommandSpecs/Table/Families/X.swift: nosuch is in no table of replies and in no end-to-end test",
            ])
    }
}
