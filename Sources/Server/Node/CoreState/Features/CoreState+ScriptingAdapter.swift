import Scripting
import Wire

// Function libraries in snapshots and the AOF.
extension CoreState {
    package var functionLoader: FunctionLoader {
        FunctionLoader(memoryLimit: base.tuning.scripts.memoryLimit, logger: base.logger)
    }

    /// Repeats a FUNCTION command of the AOF. All cores read it, and the first one acts.
    func replayFunctionChange(_ arguments: Arguments) -> ScriptError? {
        guard base.id == .first else { return nil }
        do throws(ScriptError) {
            try base.node.scripting.functions.apply(
                try functionLoader.change(for: arguments, isRepeated: true))
            return nil
        } catch {
            return error
        }
    }
}
