import Hooks

/// The shares of the transaction that is being divided. Each core reuses one.
struct ExecShares {
    private(set) var wave: Int32 = 0
    private(set) var client: Step.Client = (.none, 0, .v2)
    private(set) var isWrite = false
    private(set) var isStep = false
    /// `exec` is the place of the share's EXEC in the open batch of its lane.
    var shares: [(core: CoreID, lane: Outbox.Lane, exec: Int)] = []
    /// For each part of the command that is being divided: its share.
    var shareOfPart: [UInt16] = []

    mutating func begin(wave: Int32, client: Step.Client, isWrite: Bool, isStep: Bool) {
        (self.wave, self.client, self.isWrite, self.isStep) = (wave, client, isWrite, isStep)
        shares.removeAll(keepingCapacity: true)
    }
}
