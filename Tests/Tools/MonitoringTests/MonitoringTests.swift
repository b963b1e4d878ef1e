import Configuration
import Testing

@testable import Monitoring

@Suite struct MonitoringTests {
    private func samples(_ info: String) -> [String] {
        Exposition(Snapshot(info: info)).text.split(separator: "\n").filter { $0.first != "#" }.map {
            String($0)
        }
    }

    @Test func fieldsBecomeMetricsInBaseUnits() {
        let info = """
            # Stats\r
            keyspace_hits:7\r
            role:slave\r
            slave0:ip=::1,port=7,lag_ms=250\r
            slave_priority:100\r
            core0:hops=3\r
            core_ports:1,2\r
            evicted_keys:nan\r
            keyspace_hits:8\r

            """
        #expect(
            samples(info) == [
                "coronet_keyspace_hits_total 7", "coronet_primary 0",
                #"coronet_replica_lag_seconds{replica="[::1]:7"} 0.25"#,
                #"coronet_core_hops_total{core="0"} 3"#,
            ])
    }

    @Test func labelsAreEscapedAndBounded() {
        #expect(
            samples("slave0:ip=a\"\\\u{1B},port=1,lag_bytes=1\nslave1:ip=a\"\\\u{1B},port=1,lag_bytes=4")
                == [#"coronet_replica_lag_bytes{replica="a\"\\?:1"} 4"#])
        #expect(
            samples("errorstat_user1:count=1\nerrorstat_\"}:count=2\nerrorstat_ERR:count=4")
                == [#"coronet_errors_total{code="ERR"} 4"#, #"coronet_errors_total{code="other"} 3"#])
        #expect(samples((0..<500).map { "db\($0):keys=1\n" }.joined()).count == 64)
    }

    @Test func namesAreUniqueAndFollowTheConventions() {
        let all = MetricList.node + MetricList.proxy
        #expect(Set(all.map(\.name)).count == all.count)
        for metric in all { #expect(metric.isCounter == metric.name.hasSuffix("_total"), "\(metric.name)") }
    }

    @Test func keyNamesAppearOnlyWhereAllowed() {
        var snapshot = Snapshot(info: "")
        snapshot.hotKeys = ["public", "private"].map { .init(key: Array($0.utf8), perSecond: 5) }
        let status = snapshot.status(.granted { $0.count == 6 }).encoded
        #expect(status.contains(#""hotKeys":[{"name":"public","rate":5},{"name":null,"rate":5}]"#))
        #expect(!snapshot.status(.needsLogin).encoded.contains("public"))
        #expect(!Exposition(snapshot).text.contains("public"))
    }

    @Test func keyNamesAreShownAsText() {
        #expect(Snapshot.displayed(Array("größe\n\u{202E}".utf8)) == #"größe\x0a\xe2\x80\xae"#)
        #expect(Snapshot.displayed([97, 0xFF]) == #"a\xff"#)
        #expect(JSON.text("<\"\\\n").encodedForBrowser == #""\u003c\"\\\u000a""#)
    }

    @Test(arguments: [
        ("127.0.0.1:9121", true), ("[::1]:9121", true), ("LOCALHOST", true), ("cache-1.example:9121", true),
        ("site.example:9121", false), ("127.0.0.1.site.example", false), ("localhost.site.example", false),
        ("", false),
    ])
    func onlyAddressesAndOwnNamesAreDirect(host: String, isDirect: Bool) {
        #expect(
            HTTPRequest(path: "/", host: host).isAddressedDirectly(hostname: "cache-1.example") == isDirect)
    }
}
