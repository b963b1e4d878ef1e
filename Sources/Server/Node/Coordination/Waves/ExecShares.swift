import Hooks

/// The shares of the transaction that is being divided. Each core reuses one.
struct ExecShares {
    private(set) var wave: Int32 = 0
    private(set) var client: Step.Client = (.none, 0, .v2)
    private(set) var isWrite = false
    /// Nil if the shares are the parts of a step.
    private(set) var permit: Pipeline.Permit?
    /// `exec` is the place of the share's EXEC in the open batch of its lane.
    var shares: [(core: CoreID, lane: Outbox.Lane, exec: Int)] = []
    /// For each part of the command that is being divided: its share.
    var shareOfPart: [UInt16] = []

    mutating func begin(wave: Int32, client: Step.Client, isWrite: Bool, _ permit: Pipeline.Permit?) {
        (self.wave, self.client, self.isWrite, self.permit) = (wave, client, isWrite, permit)
        shares.removeAll(keepingCapacity: true)
    }
}
