import Testing

@testable import Node

/// The pure decisions of the request path, each as a table.
@Suite struct DecisionTests {
    @Test func whereAndWhenAScriptRuns() {
        let table: [(ScriptPlan.Facts, sharesKeys: Bool, ScriptPlan.Place, ScriptPlan.Start, alone: Bool)] = [
            (.init(), true, .owner, .now, false),
            (.init(awaitsReplies: true), false, .owner, .behindFence, false),
            (.init(awaitsReplies: true), true, .owner, .afterReplies, false),
            (.init(mayPublish: true), false, .owner, .now, true),
            (.init(checksKeys: true, awaitsReplies: true), false, .owner, .afterReplies, true),
            (.init(spansCores: true), false, .ownerWithLocks, .now, true),
            (.init(spansCores: true, awaitsReplies: true), false, .ownerWithLocks, .afterReplies, true),
            (.init(spansCores: true, mayBorrowShards: true), false, .exclusiveStep, .now, true),
            (
                .init(spansCores: true, mayBorrowShards: true, checksKeys: true), false, .ownerWithLocks,
                .now, true
            ),
            (.init(fitsOpenStep: true, mayBorrowShards: true), false, .exclusiveStep, .now, true),
            (.init(fitsOpenStep: true, awaitsReplies: true), false, .owner, .behindFence, false),
            (.init(isInTransaction: true, fitsOpenStep: true), false, .transaction, .now, true),
        ]
        for (facts, sharesKeys, place, start, alone) in table {
            let plan = ScriptPlan.choose(facts) { sharesKeys }
            #expect(plan == ScriptPlan(place: place, start: start, goesAlone: alone), "\(facts)")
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

    @Test func howADividedTransactionTravels() {
        let table: [(DividedRoute.Facts, DividedRoute)] = [
            (.init(owners: .several), .inWave),
            (.init(owners: .several, canAbort: true), .alone),
            (.init(owners: .several, fitsWave: false), .alone),
            (.init(owners: .thisCore), .inWave),
            (.init(owners: .thisCore, awaitsLocksHere: true), .direct),
            (.init(owners: .thisCore, fitsWave: false), .alone),
            (.init(owners: .anotherCore, canAbort: true), .inWave),
            (.init(owners: .anotherCore, fitsWave: false), .direct),
            (.init(owners: .anotherCore, isBehindSteps: true, isLocking: true), .inWave),
            (.init(owners: .anotherCore, isBehindSteps: true, isLocking: true, canAbort: true), .alone),
        ]
        for (facts, route) in table { #expect(DividedRoute.choose(facts) == route, "\(facts)") }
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
        let table: [(Connection.Flags, here: Bool, single: Bool, shares: Bool, fills: Bool, ProtectedRead)] =
            [
                ([], true, true, false, true, .marked),
                ([], true, true, false, false, .plain),
                ([], true, false, false, false, .keyByKey),
                ([], false, true, true, true, .afterReplies),
                (.inWave, true, true, false, true, .afterReplies),
                (.inWave, false, true, false, true, .marked),
                (.executing, true, true, true, true, .plain),
                (.replyOff, true, true, false, true, .plain),
                (.shared, true, true, false, true, .plain),
                ([.shared, .takesMissReports], true, true, false, true, .marked),
            ]
        for row in table {
            let way = ProtectedRead.choose(
                row.0, isHere: row.here, isSingle: row.single, sharesKeys: { row.shares },
                mayHaveToFill: { row.fills })
            #expect(way == row.5, "\(row)")
        }
    }
}
