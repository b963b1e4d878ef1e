import CoronetClient

/// A dictionary key that is equal only byte for byte, as on the server. `String` also equates Unicode's equivalent forms.
struct ExactKey: Hashable {
    let text: String

    init(_ text: String) { self.text = text }

    static func == (left: Self, right: Self) -> Bool { left.text.utf8.elementsEqual(right.text.utf8) }
}

/// Names a key that belongs to `key` and lies in `slot`, by default the slot of `key`.
///
/// The hash tag goes behind the name if it can, so that ACL patterns for the key also cover this one.
func companion(of key: String, _ suffix: String, slot: UInt16? = nil) -> String {
    let tag = "{\(tags[Int(slot ?? HashSlot.of(key))])}"
    return key.utf8.contains(UInt8(ascii: "{")) ? tag + key + suffix : key + suffix + tag
}

/// For each slot, the lowest number that hashes to it.
private let tags: [Int32] = {
    var tags = [Int32](repeating: -1, count: HashSlot.count)
    var (number, missing) = (Int32(0), HashSlot.count)
    while missing > 0 {
        let slot = Int(HashSlot.of(String(number)))
        if tags[slot] < 0 {
            tags[slot] = number
            missing -= 1
        }
        number += 1
    }
    return tags
}()
