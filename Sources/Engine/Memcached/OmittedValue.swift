/// A value that belongs into some replies but is not among their bytes, because it is sent from where it lies.
package struct OmittedValue {
    /// Where it belongs. Nil once its reply has been translated to nothing.
    package internal(set) var offset: Int?
    let byteCount: Int

    package init(offset: Int, byteCount: Int) { (self.offset, self.byteCount) = (offset, byteCount) }
}
