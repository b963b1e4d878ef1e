import Testing

@testable import ClusterAdmin

struct KeyPrefixesTests {
    /// `#` stands for a number, and `@` for 32 hexadecimal digits.
    @Test(arguments: [
        (["user:#", "session:@"], ["session:", "user:"]),
        (["user:#:cart", "user:#:name"], ["user:"]),
        (["app:user:#", "app:page:#"], ["app:page:", "app:user:"]),
        ([":1:product:#", ":1:views.decorators.cache.@"], [":1:product:", ":1:views.decorators.cache."]),
        (["shop:1:product_#", "shop:2:product_#"], ["shop:1:product_", "shop:2:product_"]),
        (["cart:{#}:items", "{user:#}:name", "{order#}:lines"], ["cart:", "{order", "{user:"]),
        (["{#}:cart", "{#}:name"], ["{*}:cart", "{*}:name"]),
        (["user#", "views/products/#-@"], ["user", "views/products/"]),
        (["@", ""], ["(no"]),
    ])
    func idsEndAPrefix(shapes: [String], titles: [String]) {
        let names = shapes.flatMap { shape in
            (1...100).map { number in
                let hex = String(UInt64(number) &* 0x9E37_79B9_7F4A_7C15 | 1 << 63, radix: 16)
                return shape.map { $0 == "#" ? "\(number)" : $0 == "@" ? hex + hex : "\($0)" }.joined()
            }
        }
        let report = KeyReport(
            names.map { SampledKey(name: Array($0.utf8), bytes: 100, expires: true, weight: 1) })
        let rows = report.lines(top: 20, nodeCount: 1).dropFirst(3).prefix { !$0.isEmpty }
        #expect(rows.map { String($0.prefix { $0 != " " }) }.sorted() == titles)
    }

    @Test func theMarginShrinksWithTheSample() {
        func margin(count: Int) -> Substring {
            let keys = (0..<count).map {
                SampledKey(
                    name: Array("k:\($0)".utf8), bytes: 1024, expires: false, weight: 10_000 / Double(count))
            }
            return KeyReport(keys).lines(top: 1, nodeCount: 1)[3].split(separator: " ")[2]
        }
        #expect([margin(count: 100), margin(count: 400)] == ["+/-1.9MB", "+/-980KB"])
    }
}
