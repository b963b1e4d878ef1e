extension Directive {
    static let monitoringDirectives: [Directive] = []
}
