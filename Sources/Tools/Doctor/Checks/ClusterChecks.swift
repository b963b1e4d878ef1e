extension Doctor {
    /// For a node in cluster mode, which must be running.
    /// - Parameter differences: Asks the cluster for a sentence about each user that differs.
    package static func examineUsers(differences: () throws -> [String]) -> Finding {
        let verdict: Verdict
        do {
            let lines = try differences()
            verdict =
                lines.isEmpty
                ? .ok("the same on all members")
                : .warn(
                    lines.joined(separator: "; "),
                    remedy: "coronet cluster user set HOST:PORT NAME -- reset RULES")
        } catch {
            verdict = .unknown("not compared: \(error)")
        }
        return Finding(
            name: "users",
            why: "Users are not replicated, so a client is refused by the members that lack its user.",
            verdict: verdict)
    }
}
