import CShims
import Configuration

/// Ends a crashing process at once, after it has written its version, the signal, the thread and a backtrace.
package enum CrashReport {
    /// Call it first in `main`. Reports go to standard error.
    package static func install() {
        // Safe: the function copies the string.
        unsafe coronet_report_crashes("coronet \(coronetVersion)")
    }

    /// Reports go to this log too, as critical lines of `LogLine`'s form.
    /// - Parameter path: empty for standard output.
    static func copy(toLog path: String, format: Settings.LogFormat) {
        let (start, middle, end) =
            switch format {
            case .plain: ("", " critical core=- ", "")
            case .json: (#"{"time":""#, #"","level":"critical","message":""#, #""}"#)
            case .logfmt: ("time=", #" level=critical message=""#, "\"")
            }
        // Safe: the function copies the strings.
        unsafe coronet_report_crashes_to(path, start, middle, end)
    }

    /// `crash-log-enabled`
    package static func setEnabled(_ isOn: Bool) { coronet_enable_crash_reports(isOn ? 1 : 0) }

    /// `DEBUG SEGFAULT`
    package static func crash() { coronet_crash() }
}
