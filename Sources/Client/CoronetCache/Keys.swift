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

/// A key that ends like another's copy or mutex, such as `a#0{17}`, would share its value. It gets a `~`, as does one that ends like the result.
func distinctFromCompanions(_ key: String) -> String {
    var rest = key.utf8[...]
    func drop(_ text: String) -> Bool {
        guard rest.suffix(text.utf8.count).elementsEqual(text.utf8) else { return false }
        rest.removeLast(text.utf8.count)
        return true
    }
    func dropDigits() -> Bool {
        let end = rest.endIndex
        while let last = rest.last, last &- UInt8(ascii: "0") < 10 { rest.removeLast() }
        return rest.endIndex != end
    }
    guard rest.last == UInt8(ascii: "}") || rest.last == UInt8(ascii: "~") else { return key }
    while drop("~") {}
    let isCompanion = drop("}") && dropDigits() && drop("{") && (drop(":lease") || dropDigits() && drop("#"))
    return isCompanion ? key + "~" : key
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
