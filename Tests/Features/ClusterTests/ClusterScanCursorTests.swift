import ClusterProtocol
import Testing
import Wire

@testable import Cluster

struct ClusterScanCursorTests {
    @Test(arguments: [ClusterScanCursor.Scope.primary(map: .max), .range(last: 16383)])
    func aCursorIsRoutedToItsSlotAndReadBack(scope: ClusterScanCursor.Scope) {
        var cursor = ClusterScanCursor(scope, slot: 15495)
        (cursor.process, cursor.position) = ("0123abcd", .max)
        let bytes = Array(cursor.text.utf8)
        let slot = Slot.of(key: bytes.span.raw)
        #expect(slot.rawValue == 15495 && ClusterScanCursor(cursor.text) == cursor)
    }

    @Test(arguments: ["", "0", "0-{}-0", "0-{a}-", "0-a-0", "0-{a}b}-0", "{b}-{a}-0", "0-{a}-0-0"])
    func aMalformedCursorIsRefused(text: String) { #expect(ClusterScanCursor(text) == nil) }

    @Test func theFingerprintDependsOnlyOnWhichSlotsAreTogether() {
        let (low, high) = (SlotSet(0...99), SlotSet(100...16383))
        let fingerprint = ClusterScanCursor.fingerprint
        #expect(fingerprint([low, high]) == fingerprint([high, low]))
        #expect(fingerprint([low, high]) != fingerprint([SlotSet(0...100), SlotSet(101...16383)]))
    }
}
