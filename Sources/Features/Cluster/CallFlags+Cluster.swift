import Commands

extension CallFlags {
    /// The slot is moving: the core that executes the call redirects it if its keys are not there.
    @inlinable package static var checksKeys: CallFlags { CallFlags(rawValue: 1 << 6) }
    /// Such a redirect names a core port.
    @inlinable package static var redirectsToCore: CallFlags { CallFlags(rawValue: 1 << 7) }
}
