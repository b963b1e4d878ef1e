/// The page at `/`. It is one response, and loads nothing but the JSON of this node and its peers.
enum Page {
    static func response() -> HTTPResponse {
        let nonce = (0..<2).map { _ in String(UInt64.random(in: 0 ... .max), radix: 16) }.joined()
        let policy = [
            "default-src 'none'", "script-src 'nonce-\(nonce)'", "style-src 'nonce-\(nonce)'",
            "connect-src 'self' http:", "img-src data:", "base-uri 'none'", "form-action 'none'",
            "frame-ancestors 'none'",
        ]
        return HTTPResponse(
            contentType: "text/html; charset=utf-8",
            headers: ["Content-Security-Policy": policy.joined(separator: "; ")], body: markup(nonce: nonce))
    }

    private static let script = [drawingScript, groupsScript, dataScript].joined(separator: "\n")

    private static func markup(nonce: String) -> String {
        """
        <!doctype html>
        <html lang="en">
        <meta charset="utf-8">
        <meta name="viewport" content="width=device-width, initial-scale=1">
        <title>Coronet</title>
        <link rel="icon" href="data:,">
        <style nonce="\(nonce)">\(style)</style>
        <header>
          <svg viewBox="0 0 28 22" aria-hidden="true"><path d="M3 20 1 5l8 6 5-10 5 10 8-6-2 15z"/></svg>
          <h1>Coronet</h1>
          <span id="about"></span>
          <span id="state" role="status">Connecting</span>
        </header>
        <main>
          <section id="slots">
            <h2>Hash slots</h2>
            <svg id="ring" viewBox="-130 -130 260 260" role="img" aria-label="Hash slots by owner"></svg>
            <ul id="migrations"></ul>
          </section>
          <section id="members">
            <h2>Nodes <small id="coverage"></small></h2>
            <div class="scroll"><table id="nodes"></table></div>
            <div id="health"></div>
            <p id="compression"></p>
          </section>
          <div id="charts"></div>
          <section id="usage" hidden>
            <h2>Key groups</h2>
            <div class="scroll"><table id="groups"></table></div>
          </section>
          <section id="sizing" hidden>
            <h2>Hit rate by memory <small id="curve-coverage"></small></h2>
            <p id="curve-note"></p>
            <svg id="curve" role="img" aria-label="Estimated hit rate by memory"></svg>
          </section>
          <div id="details">
            <section>
              <h2>Hot keys</h2>
              <div class="scroll"><table id="keys"></table></div>
              <p id="keys-note"></p>
              <form id="login" hidden>
                <input name="user" placeholder="default" aria-label="User" autocomplete="username">
                <input name="password" type="password" placeholder="Password" aria-label="Password">
                <button>Show names</button>
              </form>
            </section>
            <section>
              <h2>Cores <small>of this node</small></h2>
              <div class="scroll"><table id="cores"></table></div>
            </section>
          </div>
        </main>
        <script nonce="\(nonce)">
        "use strict";
        \(script)
        </script>
        </html>

        """
    }

    private static let style = """
        :root {
          color-scheme: light dark;
          --back: #f4f5f8; --card: #fff; --line: #e3e6ec; --text: #1b2130; --soft: #626b80;
          --accent: #3f66d9; --good: #147a4b; --warn: #a15f00; --bad: #cc2f3d; --gold: #d9a21b;
        }
        @media (prefers-color-scheme: dark) {
          :root {
            --back: #0f131b; --card: #181d29; --line: #283041; --text: #e6e9f0; --soft: #939cb1;
            --accent: #7b9cff; --good: #4cc98c; --warn: #f0b04a; --bad: #ff6f7a;
          }
        }
        * { box-sizing: border-box; }
        [hidden], p:empty, ul:empty { display: none !important; }
        body {
          max-width: 1360px; margin: 0 auto; padding: 0 20px 20px; background: var(--back); color: var(--text);
          font: 14px/1.45 Inter, system-ui, sans-serif; font-variant-numeric: tabular-nums;
        }
        header { display: flex; flex-wrap: wrap; align-items: center; gap: 6px 12px; padding: 18px 2px; }
        header svg { width: 26px; fill: var(--gold); }
        h1 { margin: 0; font-size: 20px; }
        h2 { margin: 0 0 8px; font-size: 14px; font-weight: 600; }
        small, #about, p, th, .soft { color: var(--soft); font-weight: 400; }
        small { margin-left: 6px; font-size: 12px; }
        #state { margin-left: auto; padding: 4px 14px; border: 1px solid; border-radius: 20px; font-weight: 600; }
        .good { color: var(--good); } .warn { color: var(--warn); } .bad { color: var(--bad); }
        .stale main { opacity: .45; }
        main, #charts, #details { display: grid; gap: 14px; }
        main { grid-template-columns: 320px minmax(0, 1fr); }
        #charts, #usage, #sizing, #details { grid-column: 1 / -1; }
        #charts { grid-template-columns: repeat(3, minmax(0, 1fr)); }
        #details { grid-template-columns: repeat(2, minmax(0, 1fr)); }
        @media (max-width: 900px) { main, #charts, #details { grid-template-columns: minmax(0, 1fr); } }
        section { padding: 14px 16px; border: 1px solid var(--line); border-radius: 10px; background: var(--card); }
        #ring { display: block; width: 100%; max-width: 290px; margin: auto; }
        #ring path, #ring circle { fill: none; stroke-width: 17; }
        #ring .share { stroke-width: 19; }
        #ring circle { stroke: var(--line); }
        #ring .moving { stroke-width: 7; animation: pulse 1s infinite alternate; }
        @keyframes pulse { to { opacity: .45; } }
        @media (prefers-reduced-motion) { #ring .moving { animation: none; } }
        svg text { fill: var(--soft); font-size: 11px; }
        #ring text { text-anchor: middle; }
        #ring .big { fill: var(--text); font-size: 28px; font-weight: 600; }
        #migrations { margin: 8px 0 0; padding: 0; list-style: none; font-size: 12px; text-align: center; }
        .scroll { max-height: 420px; overflow: auto; }
        table { width: 100%; border-collapse: collapse; white-space: nowrap; }
        th, td { padding: 8px 0 8px 12px; text-align: right; }
        th { position: sticky; top: 0; background: var(--card); font-size: 12px; }
        td { border-top: 1px solid var(--line); }
        tr > :first-child { padding-left: 0; }
        tr > :first-child, #nodes tr > :nth-child(-n + 3), #groups tr > :nth-child(2) { text-align: left; }
        #details td, #groups td { padding-block: 5px; }
        #groups td:nth-child(2) { max-width: 220px; overflow: hidden; text-overflow: ellipsis; }
        #keys td:first-child { max-width: 0; width: 50%; overflow: hidden; text-overflow: ellipsis; }
        code { font: 13px ui-monospace, monospace; unicode-bidi: isolate; white-space: pre; }
        a { color: inherit; text-decoration-color: var(--line); text-underline-offset: 3px; }
        a:hover { color: var(--accent); }
        .dot { display: inline-block; width: 11px; height: 11px; margin-right: 8px; border: 2px solid; border-radius: 50%; }
        .dot.primary { background: currentColor; } .dot.replica { margin-left: 14px; }
        .bar { display: inline-block; width: 52px; height: 6px; margin-left: 8px; border-radius: 3px; overflow: hidden;
          background: var(--line); vertical-align: middle; }
        .bar i { display: block; height: 100%; background: var(--accent); }
        #charts h2 { display: flex; align-items: baseline; justify-content: space-between; }
        #charts output { font-size: 22px; }
        #charts svg { display: block; width: 100%; height: 104px; }
        #charts line, #curve line { stroke: var(--line); }
        #curve { display: block; width: 100%; height: 200px; }
        #curve circle { fill: var(--accent); }
        #curve line.today { stroke: var(--gold); stroke-dasharray: 4 3; }
        #curve text.today, #curve-note { fill: var(--text); color: var(--text); }
        .trace { fill: none; stroke: var(--accent); stroke-width: 1.8; stroke-linejoin: round; stroke-linecap: round; }
        .area { fill: var(--accent); opacity: .12; }
        p { margin: 8px 0; }
        form { display: flex; gap: 8px; }
        input, button { min-width: 0; padding: 6px 10px; border: 1px solid var(--line); border-radius: 6px; font: inherit; }
        button { flex: none; background: var(--accent); color: var(--card); cursor: pointer; }
        """
}
