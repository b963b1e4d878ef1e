import Testing

@testable import Node

/// The pure decisions of the request path, each as a table.
@Suite struct DecisionTests {
    @Test func whereAScriptRuns() {
        let table: [(ScriptPlan.Facts, ScriptPlan.Place, alone: Bool)] = [
            (.init(), .owner, false),
            (.init(awaitsReplies: true), .owner, false),
            (.init(mayPublish: true), .owner, true),
            (.init(checksKeys: true, awaitsReplies: true), .owner, true),
            (.init(spansCores: true), .ownerWithLocks, true),
            (.init(spansCores: true, mayBorrowShards: true), .exclusiveStep, true),
            (.init(spansCores: true, mayBorrowShards: true, checksKeys: true), .ownerWithLocks, true),
            (.init(fitsOpenStep: true, mayBorrowShards: true), .exclusiveStep, true),
            (.init(fitsOpenStep: true, awaitsReplies: true), .owner, false),
            (.init(isInTransaction: true, fitsOpenStep: true), .transaction, true),
        ]
        for (facts, place, alone) in table {
            #expect(ScriptPlan.choose(facts) == ScriptPlan(place: place, goesAlone: alone), "\(facts)")
        }
    }

    @Test func howATransactionRuns() {
        let table: [(ExecPlan.Facts, ExecPlan)] = [
            (.init(), .byCost),
            (.init(isLong: true), .byCost),
            (.init(isDivisible: true), .divided),
            (.init(runsScripts: true), .onBorrowedShards),
            (.init(runsScripts: true, needsChecks: true), .underLocks),
            (.init(runsScripts: true, isFromPrimary: true), .byCost),
            (.init(isFromPrimary: true, isLong: true), .onBorrowedShards),
            (.init(isDivisible: true, isFromPrimary: true, isLong: true), .divided),
        ]
        for (facts, plan) in table { #expect(ExecPlan.choose(facts) == plan, "\(facts)") }
    }

    @Test func whatBecomesOfInputThatPilesUp() {
        let table: [(Connection.Flags, openEnded: Bool, input: Int, InputVerdict)] = [
            ([], false, 1000, .unchanged),
            ([], false, 1001, .close),
            (.blocked, false, 100, .unchanged),
            (.blocked, false, 5000, .pauseReceiving),
            (.blocked, true, 500, .unchanged),
            (.blocked, true, 5000, .close),
            ([.blocked, .shared], true, 5000, .pauseReceiving),
            ([.blocked, .peerClosed], false, 500, .unchanged),
            ([.blocked, .receivesBulk], false, 500, .unchanged),
            ([.blocked, .receivePaused], false, 51, .unchanged),
            ([.blocked, .receivePaused], false, 50, .resumeReceiving),
            (.receivePaused, false, 500, .resumeReceiving),
            (.throttled, false, 300, .unchanged),
            (.throttled, false, 301, .endThrottle),
            ([.throttled, .shared], false, 301, .pauseReceiving),
        ]
        for (flags, isOpenEnded, input, expected) in table {
            let verdict = InputVerdict(
                flags, waitsOpenEnded: isOpenEnded, input: input, output: 300, pausesAbove: 100,
                closesAbove: 1000)
            #expect(verdict == expected, "\(flags), \(input) bytes")
        }
    }

    @Test func howAProtectedReadIsRouted() {
        let table: [(Connection.Flags, single: Bool, fills: Bool, ProtectedRead)] = [
            ([], true, true, .marked),
            ([], true, false, .plain),
            ([], false, false, .keyByKey),
            (.executing, true, true, .plain),
            (.replyOff, true, true, .plain),
            (.shared, true, true, .plain),
            ([.shared, .takesMissReports], true, true, .marked),
        ]
        for row in table {
            #expect(ProtectedRead.choose(row.0, isSingle: row.single) { row.fills } == row.3, "\(row)")
        }
    }
}
