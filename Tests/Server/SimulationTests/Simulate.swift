import Glibc
import Reactor

/// The program that `Tests/simulate` builds and runs.
@main enum Simulate {
    private struct Options {
        var seconds = 60.0
        var seed = UInt64.random(in: 1...1_000_000_000_000)
        var count = UInt64.max
        var goesOn = false
        var printsDigests = false
        var printsSituations = false
        var printsBounds = false
        var bounds: [String: Int]?
        var shrinkSeconds = 30.0
        /// The switches that are on or off whatever the seed says.
        var (with, without) = (Set<Switch>(), Set<Switch>())
    }

    /// What the handler of a crash prints. It is only replaced between runs, on the thread that may crash.
    nonisolated(unsafe) private static var crashNote: [UInt8] = []

    static func main() {
        guard let options = parse(Array(CommandLine.arguments.dropFirst())) else {
            print(
                "usage: Tests/simulate [--seconds N] [--seed FIRST] [--count N] [--shrink-seconds N] [--go-on] [--digests]"
                    + " [--situations] [--with SWITCH]... [--without SWITCH]... [--bounds] [--bound NAME=VALUE]..."
            )
            exit(2)
        }
        for number in [SIGILL, SIGTRAP, SIGSEGV, SIGABRT, SIGTERM, SIGINT] {
            signal(number) { number in
                _ = unsafe write(2, Simulate.crashNote, Simulate.crashNote.count)
                signal(number, SIG_DFL)
                raise(number)
            }
        }
        exit(explore(options) ? 0 : 1)
    }

    private static func parse(_ arguments: [String]) -> Options? {
        var (options, rest) = (Options(), arguments[...])
        while let name = rest.popFirst() {
            if name == "--go-on" {
                options.goesOn = true
                continue
            }
            if name == "--digests" {
                options.printsDigests = true
                continue
            }
            if name == "--situations" {
                options.printsSituations = true
                continue
            }
            if name == "--bounds" {
                options.printsBounds = true
                continue
            }
            if name == "--bound" {
                guard let parts = rest.popFirst()?.split(separator: "="), parts.count == 2,
                    let value = Int(parts[1])
                else { return nil }
                options.bounds = (options.bounds ?? [:]).merging([String(parts[0]): value]) { $1 }
                options.with.insert(.smallBounds)
                continue
            }
            if name == "--with" || name == "--without" {
                guard let chosen = rest.popFirst().flatMap(Switch.init) else { return nil }
                if name == "--with" { options.with.insert(chosen) } else { options.without.insert(chosen) }
                continue
            }
            guard let number = rest.popFirst().flatMap({ UInt64($0) }) else { return nil }
            switch name {
            case "--seconds": options.seconds = Double(number)
            case "--seed": options.seed = number
            case "--count": options.count = number
            case "--shrink-seconds": options.shrinkSeconds = Double(number)
            default: return nil
            }
        }
        return options
    }

    private static var seconds: Double { Double(SystemClock.monotonic.nanoseconds) / 1e9 }

    /// False if the judge has found something.
    private static func explore(_ options: Options) -> Bool {
        let began = seconds
        var (runs, requests, failed, counts) = (UInt64(0), 0, 0, [Finding.Rule: Int]())
        while runs < options.count, seconds - began < options.seconds, counts.isEmpty || options.goesOn {
            var scenario = Scenario(seed: options.seed + runs)
            scenario.switches = scenario.switches.union(options.with).subtracting(options.without)
            scenario.bounds = options.bounds
            unsafe crashNote = Array("\nThe program has ended in: \(scenario)\n".utf8)
            (runs, requests) = (runs + 1, requests + scenario.requests)
            let digest = options.printsDigests ? Digest() : nil
            let (findings, situations, bounds) = Simulation.outcome(of: scenario, digest: digest)
            for (name, count) in situations where options.printsSituations {
                print("seed \(scenario.seed), \(scenario.requests) requests, \(count) times: \(name)")
            }
            if options.printsBounds {
                print(
                    "seed \(scenario.seed): " + bounds.map { "\($0)=\($1)" }.sorted().joined(separator: " "))
            }
            if let digest { print("digest \(scenario.seed) \(digest.text)") }
            guard let finding = findings.first else { continue }
            failed += 1
            for one in findings { counts[one.rule, default: 0] += 1 }
            print("Run \(runs): \(scenario)\n\(findings.map(\.description).joined(separator: "\n"))\n")
            fflush(nil)
            guard !options.goesOn, options.shrinkSeconds > 0 else { continue }
            let end = seconds + options.shrinkSeconds
            let small = scenario.shrunk(from: finding) { seconds > end }
            print("A smaller run with such a finding:\n\(small.finding)\n\n\(small.scenario.asTest)\n")
        }
        for (rule, count) in counts.sorted(by: { $0.value > $1.value }) {
            print("\(count) times: \(rule.rawValue)")
        }
        let spent = seconds - began
        print(
            "Seeds \(options.seed) to \(options.seed + runs - 1): \(Int(spent)) s, \(Int(Double(requests) / spent)) requests a second"
        )
        print("\(Int(runs) - failed) passed, \(failed) failed")
        return counts.isEmpty
    }
}
