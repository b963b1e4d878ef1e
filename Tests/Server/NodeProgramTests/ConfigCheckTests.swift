import Configuration
import Reactor
import Testing

@testable import NodeProgram

@Suite struct ConfigCheckTests {
    private func store(_ directives: [String: String]) -> SettingsStore {
        var store = SettingsStore()
        let common = ["port": "11999", "bind": "127.0.0.1", "cpus": "0", "dbfilename": "absent.rdb"]
        for (name, text) in common.merging(directives, uniquingKeysWith: { $1 }) { store.assume(name, text) }
        return store
    }

    @Test func aPlainConfigurationHasNoProblem() { #expect(ConfigCheck(store([:])).problems == []) }

    @Test(arguments: [
        (["memcached-port": "11999"], "memcached-port: port 11999 is also used by port"),
        (["logfile": "/absent/log"], "logfile: can't open /absent/log"),
        (["logfile": "/"], "logfile: can't open /"),
        (["unixsocket": "/absent/socket"], "unixsocket: cannot listen on /absent/socket"),
        (["unixsocket": String(repeating: "s", count: 108)], "unixsocket: the path is longer than 107 bytes"),
    ])
    func aProblemNamesItsDirective(directives: [String: String], beginning: String) {
        let problems = ConfigCheck(store(directives)).problems
        #expect(problems.count == 1 && problems[0].hasPrefix(beginning), "\(problems)")
    }

    @Test func coresTakeTheNamedCPUsOrElseAllowedOnes() {
        #expect(NodeProgram.chosenCPUs(Settings(store([:]))) == [CPU(number: 0)])
        let chosen = NodeProgram.chosenCPUs(Settings())
        #expect(!chosen.isEmpty && Affinity.allowedCPUs().starts(with: chosen))
    }
}
