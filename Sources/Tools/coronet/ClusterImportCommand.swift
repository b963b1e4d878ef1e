import ArgumentParser
import ClusterAdmin
import Configuration
import Glibc
import Import
import Service
import Synchronization
import TLS
import Wire

extension ImportOptions.Verification: ExpressibleByArgument {}

/// A `--from`.
struct SourceURL {
    let isMemcached: Bool
    let usesTLS: Bool
    let address: NodeAddress

    init(parsing text: String) throws {
        let parts = text.split(separator: "://", maxSplits: 1).map(String.init)
        guard parts.count == 2, ["redis", "rediss", "valkey", "valkeys", "memcached"].contains(parts[0])
        else {
            throw ValidationError(
                "--from takes redis://HOST:PORT, rediss://HOST:PORT or memcached://HOST:PORT.")
        }
        guard !parts[1].contains("@") else {
            throw ValidationError("Give the source's login by --from-user and --from-password.")
        }
        let place = parts[1].split(separator: "/", maxSplits: 1).map(String.init)
        guard place.count == 1 || place.last == "0" else {
            throw ValidationError("Name a database of the source by --database.")
        }
        (isMemcached, usesTLS) = (parts[0] == "memcached", parts[0] == "rediss" || parts[0] == "valkeys")
        do { address = try NodeAddress(parsing: place[0]) } catch {
            throw ValidationError(
                "--from needs a host and a port, as in \(parts[0])://HOST:\(parts[0] == "memcached" ? 11211 : 6379)."
            )
        }
    }
}

/// The options of `ClusterLogin`, for the source.
struct SourceLogin: ParsableArguments {
    @Option(help: "The user to log in to the source as.")
    var fromUser: String?
    @Option(help: "The source's password. (default: $CORONET_FROM_AUTH)")
    var fromPassword: String?
    @Flag(help: "Connect to the source with TLS, as rediss:// does.")
    var fromTls = false
    @Option(
        help: ArgumentHelp(
            "Trust these CA certificates. (default: the system's, with --from-verify-host)", valueName: "file"
        ), completion: .file())
    var fromCacert: String?
    @Option(help: ArgumentHelp("The client certificate.", valueName: "file"), completion: .file())
    var fromCert: String?
    @Option(
        help: ArgumentHelp(
            "Its private key. A password is read from $CORONET_TLS_KEY_PASS.", valueName: "file"),
        completion: .file())
    var fromKey: String?
    @Option(
        help: ArgumentHelp("The server name to send, and to verify in place of the host.", valueName: "name"))
    var fromSni: String?
    @Flag(help: "Require that the source's certificate names the host.")
    var fromVerifyHost = false
    @Flag(help: "Do not verify the source's certificate.")
    var fromInsecure = false

    private var password: String? { fromPassword ?? ServiceManager.environment("CORONET_FROM_AUTH") }

    func validate(usesTLS: Bool) throws {
        let hasDetails =
            [fromCacert, fromCert, fromKey, fromSni].contains { $0 != nil } || fromVerifyHost || fromInsecure
        // Ignoring them would send a password in the clear.
        if hasDetails, !usesTLS, !fromTls {
            throw ValidationError("The source's TLS options need rediss:// or --from-tls.")
        }
        if (fromCert == nil) != (fromKey == nil) {
            throw ValidationError("Give both --from-cert and --from-key.")
        }
        if fromVerifyHost, fromInsecure {
            throw ValidationError("--from-verify-host and --from-insecure exclude each other.")
        }
        if fromUser != nil, password == nil { throw ValidationError("--from-user needs a password.") }
    }

    func endpoint(at url: SourceURL) throws -> Endpoint {
        var options = TLSOptions()
        (options.caFile, options.certificateFile, options.keyFile) = (
            fromCacert ?? "", fromCert ?? "", fromKey ?? ""
        )
        (options.keyPassword, options.serverName, options.verifiesHost) = (
            TLSFlags.keyPassword, fromSni ?? "", fromVerifyHost
        )
        options.verification = fromInsecure ? .no : .yes
        let tls = url.usesTLS || fromTls ? TLSSource(try TLSContext(.client, options)) : nil
        var endpoint = Endpoint(url.address, user: fromUser, password: password, tls: tls)
        endpoint.passwordAdvice = "set CORONET_FROM_AUTH or pass --from-password"
        return endpoint
    }

    /// The same login as options for a target, without the password.
    func asTargetOptions(usesTLS: Bool) -> [String] {
        loginOptions(
            prefix: "--", user: fromUser, hasPassword: password != nil,
            files: [("cacert", fromCacert), ("cert", fromCert), ("key", fromKey), ("sni", fromSni)],
            flags: [("tls", usesTLS || fromTls), ("verify-host", fromVerifyHost), ("insecure", fromInsecure)])
    }
}

private func loginOptions(
    prefix: String, user: String?, hasPassword: Bool, files: [(String, String?)], flags: [(String, Bool)]
) -> [String] {
    let values = [("user", user), ("password", hasPassword ? "PASSWORD" : nil)] + files
    return values.flatMap { name, value in value.map { [prefix + name, $0] } ?? [] }
        + flags.filter(\.1).map { prefix + $0.0 }
}

struct ClusterImportCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "import",
        abstract: "Copy a running Redis, Valkey, Coronet or memcached into a cluster or a node.",
        discussion: """
            The source is never changed. With --follow, the command goes on applying the source's writes. To switch, stop those writes, \
            press Ctrl-C, and point the clients at the target once the command has ended with status 0.
            """)

    @Argument(help: "Any node of the target, as HOST:PORT.", transform: { try NodeAddress(parsing: $0) })
    var target: NodeAddress

    @Option(
        help: ArgumentHelp(
            "Any server of the source, as redis://HOST:PORT. For memcached://HOST:PORT, repeat it for each server.",
            valueName: "url"))
    var from: [String]

    @Flag(help: "Go on applying the source's writes until Ctrl-C or SIGTERM.")
    var follow = false

    @Flag(help: "Delete the target's keys first.")
    var replace = false

    @Flag(help: "Succeed although the target evicts keys that the source would keep.")
    var allowEviction = false

    @Option(help: "Copy this database of the source, and leave out the others.")
    var database: Int?

    @Option(help: ArgumentHelp("Fill this database of the target. (default: 0)", valueName: "database"))
    var targetDatabase: Int?

    @Option(
        help: ArgumentHelp(
            "From memcached: let no copied key live longer. (default: 30 to 60 minutes for keys without a TTL)",
            valueName: "seconds"))
    var maxTtl: Int?

    @Option(
        help: ArgumentHelp(
            "Read at most this many megabytes per second. (default: no limit)", valueName: "MB/s"))
    var rate: Double?

    @Option(
        defaultAsFlag: .sample, help: "Compare a sample or all keys at the end. With --dry-run, only compare."
    )
    var verify: ImportOptions.Verification?

    @Flag(help: "Print one JSON object for each event. Needs --yes or --dry-run.")
    var json = false

    @OptionGroup var common: ClusterPlanOptions
    @OptionGroup(title: "The source's login") var source: SourceLogin

    func validate() throws {
        // The parser's own error would repeat the URL, which may have a password.
        let from = try from.map(SourceURL.init)
        guard let first = from.first else { throw ValidationError("Name the source with --from.") }
        guard from.count == 1 || from.allSatisfy(\.isMemcached) else {
            throw ValidationError("Only memcached takes several --from; of a Redis cluster, name one node.")
        }
        if first.isMemcached, follow || replace || database != nil || targetDatabase != nil {
            throw ValidationError(
                "--follow, --replace, --database and --target-database do not apply to memcached.")
        }
        if !first.isMemcached, maxTtl != nil { throw ValidationError("--max-ttl applies only to memcached.") }
        guard (1...1 << 30).contains(maxTtl ?? 1) else {
            throw ValidationError("--max-ttl must be from 1 to \(1 << 30).")
        }
        guard (0..<1024).contains(database ?? 0) else {
            throw ValidationError("--database must be from 0 to 1023.")
        }
        guard (0..<1024).contains(targetDatabase ?? 0) else {
            throw ValidationError("--target-database must be from 0 to 1023.")
        }
        guard (0.001...1e6).contains(rate ?? 1) else {
            throw ValidationError("--rate must be from 0.001 to 1000000.")
        }
        if json, !common.yes, !common.dryRun { throw ValidationError("--json needs --yes or --dry-run.") }
        try source.validate(usesTLS: first.usesTLS)
    }

    func run() throws {
        // Ctrl-C also ends the `tee` that reads the output.
        signal(SIGPIPE, SIG_IGN)
        // Each shard of the source has a connection to each primary of the target.
        _ = ProcessReport.raiseDescriptorLimit(to: 65536)
        let (showProgress, json) = (Terminal.progressPrinter(redraws: !json), json)
        func report(_ event: ImportEvent) {
            showProgress(json ? event.json.encoded : event.text, event.name != "progress")
        }
        var advice = ""
        do {
            let options = try makeOptions()
            if verify == nil || !common.dryRun {
                let plan = try ImportPlan(options)
                if json {
                    Terminal.say(plan.json.encoded)
                } else if !plan.problems.isEmpty {
                    plan.lines.forEach(Terminal.say)
                }
                guard plan.problems.isEmpty else { fail("nothing was changed: \(plan.problems[0])") }
                guard json ? !common.dryRun : common.confirm(plan.lines) else { return }
                advice =
                    "The target may hold a part of the keys. To start over, run the command again\(options.isFromMemcached ? "" : " with --replace")."
                let interrupts = ImportInterrupts(follows: follow)
                do {
                    try Importer(plan, report: report).run(isAskedToFinish: interrupts.asksToFinish)
                } catch let abort as ImportInterrupts.Abort {
                    Terminal.sayOnInterrupt(
                        "Interrupted. \(abort.wasFinishing ? "The target may lack writes of the source." : advice)",
                        signals: interrupts.signals
                    )
                    raise(abort.signal)
                    throw ExitCode.failure
                }
                advice = ""
                Terminal.sayOnInterrupt("Interrupted. The import is complete.", signals: interrupts.signals)
            }
            if let verify, try !Verifier(options, verify, report: report).run() { throw ExitCode.failure }
        } catch let exit as ExitCode {
            throw exit
        } catch {
            fail(advice.isEmpty ? "\(error)" : "\(error)\n\(advice)")
        }
    }

    /// This command with the sides exchanged.
    private func wayBack(to old: SourceURL) -> String {
        let (login, tls) = (common.login, common.login.tls)
        var words = [
            "coronet", "cluster", "import", "\(old.address)", "--from", "redis://\(target)", "--follow",
            "--replace",
        ]
        if database != nil || targetDatabase != nil {
            words += ["--database", "\(targetDatabase ?? 0)", "--target-database", "\(database ?? 0)"]
        }
        words += source.asTargetOptions(usesTLS: old.usesTLS)
        words += loginOptions(
            prefix: "--from-", user: login.user, hasPassword: login.effectivePassword != nil,
            files: [("cacert", tls.cacert), ("cert", tls.cert), ("key", tls.key), ("sni", tls.sni)],
            flags: [("tls", tls.tls), ("verify-host", tls.verifyHost), ("insecure", tls.insecure)])
        return words.shellCommand
    }

    private func fail(_ text: String) -> Never {
        if json { Terminal.say(JSON.members([("event", .text("error")), ("message", .text(text))]).encoded) }
        Terminal.fail(text)
    }

    private func makeOptions() throws -> ImportOptions {
        let (login, from) = (common.login, try from.map(SourceURL.init))
        var options = ImportOptions(
            source: try from.map(source.endpoint),
            target: Endpoint(
                target, user: login.user, password: login.effectivePassword, tls: login.tls.source))
        (options.isFromMemcached, options.follows, options.replaces) = (from[0].isMemcached, follow, replace)
        (options.database, options.targetDatabase, options.ttlSecondsMax) = (database, targetDatabase, maxTtl)
        options.allowsEviction = allowEviction
        if !from[0].isMemcached { options.wayBack = wayBack(to: from[0]) }
        (options.bytesPerSecond, options.timeoutSeconds) = (Int((rate ?? 0) * 1_048_576), common.timeout)
        return options
    }
}
