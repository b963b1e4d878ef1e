import Glibc

/// The terminal while `coronet top` has it: the alternate screen, and keys without echo.
final class TopScreen {
    enum Key: Equatable { case quit, suspend, scroll(lines: Int), page(Int) }

    private var saved = termios()
    private var shown = ""

    static var isAvailable: Bool { isatty(0) == 1 && isatty(1) == 1 }

    // Safe, in this file: each call reads or fills the structure or array that it is given, and keeps no pointer.
    func enter() {
        unsafe tcgetattr(0, &saved)
        var raw = saved
        // Ctrl-C and Ctrl-Z arrive as keys, so the terminal is restored first.
        raw.c_lflag &= ~tcflag_t(ICANON | ECHO | ISIG)
        unsafe tcsetattr(0, TCSANOW, &raw)
        shown = ""
        // The alternate screen, no cursor, no line wrapping.
        send("\u{1B}[?1049h\u{1B}[?25l\u{1B}[?7l")
    }

    func leave() {
        send("\u{1B}[?7h\u{1B}[?25h\u{1B}[?1049l")
        unsafe tcsetattr(0, TCSANOW, &saved)
    }

    var size: (rows: Int, columns: Int) {
        var size = winsize()
        let isKnown = unsafe ioctl(1, UInt(TIOCGWINSZ), &size) == 0 && size.ws_row > 0 && size.ws_col > 0
        return isKnown ? (Int(size.ws_row), Int(size.ws_col)) : (24, 80)
    }

    /// Shows the lines from the top, cut to the screen's width.
    func draw(_ lines: [TopTable.Line]) {
        let (rows, columns) = size
        var text = ""
        for (row, line) in lines.prefix(rows).enumerated() {
            let cut = line.text.prefix(columns)
            let (code, padding) =
                switch line.style {
                case .plain: (0, 0)
                case .title: (1, 0)
                case .heading: (7, columns - cut.count)
                case .problem: (31, 0)
                }
            text +=
                "\u{1B}[\(row + 1)H\u{1B}[2K\u{1B}[\(code)m\(cut)\(String(repeating: " ", count: padding))\u{1B}[m"
        }
        if text != shown { send(text) }
        shown = text
    }

    /// The keys typed within this time. The end of the input counts as quitting.
    func keys(withinMillis millis: Int32) -> [Key] {
        var polled = pollfd(fd: 0, events: Int16(POLLIN), revents: 0)
        guard unsafe poll(&polled, 1, millis) > 0 else { return [] }
        var bytes = [UInt8](repeating: 0, count: 64)
        let count = unsafe read(0, &bytes, bytes.count)
        guard count > 0 else { return count < 0 && (errno == EINTR || errno == EAGAIN) ? [] : [.quit] }
        // Arrow and page keys are `ESC [ A`, `ESC [ B`, `ESC [ 5 ~` and `ESC [ 6 ~`.
        return bytes[..<count].compactMap { byte in
            switch Unicode.Scalar(byte) {
            case "q", "Q", "\u{3}", "\u{4}": .quit
            case "\u{1A}": .suspend
            case "k", "A": .scroll(lines: -1)
            case "j", "B": .scroll(lines: 1)
            case "5": .page(-1)
            case "6", " ": .page(1)
            default: nil
            }
        }
    }

    private func send(_ text: String) {
        var rest = Array(text.utf8)
        while !rest.isEmpty {
            let count = unsafe write(1, rest, rest.count)
            // A terminal that has gone also ends the input, and with it the program.
            if count > 0 { rest.removeFirst(count) } else if errno != EINTR { return }
        }
    }
}
