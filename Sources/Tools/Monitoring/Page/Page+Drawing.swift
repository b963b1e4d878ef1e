extension Page {
    /// Formats and widgets. Text reaches the document only as text nodes, never as markup.
    static let drawingScript = #"""
        const SLOTS = 16384;
        const COLORS = ["#4f7be8", "#23a98c", "#e5a32e", "#9a6be0", "#3aa9d1", "#d96aa7", "#86ad3a", "#a9805b"];
        const $ = id => document.getElementById(id);
        const known = Number.isFinite;
        const sum = values => values.some(known) ? values.filter(known).reduce((a, b) => a + b) : NaN;
        const largest = values => values.some(known) ? Math.max(...values.filter(known)) : NaN;
        const slotCount = ranges => ranges.reduce((total, [first, last]) => total + last - first + 1, 0);

        function scaled(value, step, units) {
          if (!known(value)) return "–";
          let index = 0;
          for (; value >= 999.5 && index < units.length - 1; index++) value /= step;
          return Number(value.toFixed(value < 10 && index ? 2 : value < 100 ? 1 : 0)) + units[index];
        }
        const count = value => scaled(value, 1000, ["", "k", "M", "G"]);
        const bytes = value => scaled(value, 1024, [" B", " KB", " MB", " GB", " TB"]);
        const micros = value => scaled(value, 1000, [" µs", " ms", " s"]);
        const millis = value => scaled(value, 1000, [" ms", " s"]);
        const percent = value => known(value) ? Number((100 * value).toFixed(1)) + "%" : "–";
        const whole = value => known(value) ? value.toLocaleString("en") : "–";

        function fill(element, attributes, children) {
          for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
          element.append(...children);
          return element;
        }
        const html = (tag, attributes, ...children) => fill(document.createElement(tag), attributes, children);
        const svg = (tag, attributes, ...children) =>
          fill(document.createElementNS($("ring").namespaceURI, tag), attributes, children);
        const span = (kind, ...children) => html("span", {class: kind}, ...children);

        function dot(color, role) {
          const element = span("dot " + role);
          element.style.color = color;
          return element;
        }

        function bar(share) {
          const filled = html("i", {});
          filled.style.width = 100 * Math.min(1, share || 0) + "%";
          return span("bar", filled);
        }

        // Cells that have not changed stay in place, so that a click or a selection survives an update.
        function drawTable(id, heading, rows) {
          const row = (tag, cells) => html("tr", {}, ...cells.map(cell => html(tag, {}, ...[cell].flat())));
          const fresh = rows.length ? [row("th", heading), ...rows.map(cells => row("td", cells))] : [];
          const old = [...$(id).children];
          if (old.length !== fresh.length) return $(id).replaceChildren(...fresh);
          fresh.forEach((line, y) => [...line.children].forEach((cell, x) => {
            if (!cell.isEqualNode(old[y].children[x])) old[y].children[x].replaceWith(cell);
          }));
        }

        // Slot 0 is at the top, and slots run clockwise.
        function arcs(ranges, radius, slotsMin = 1) {
          const point = slot => {
            const angle = 2 * Math.PI * slot / SLOTS;
            return `${(radius * Math.sin(angle)).toFixed(2)} ${(-radius * Math.cos(angle)).toFixed(2)}`;
          };
          return ranges.map(([first, last]) => {
            const end = Math.max(last + 1, first + slotsMin), arc = `A${radius} ${radius} 0 0 1 `;
            return `M${point(first)}${arc}${point((first + end) / 2)}${arc}${point(end)}`;
          }).join("");
        }

        // Outside, the owner of each slot; inside, each owner's share.
        function drawRing(owners, moves, served, caption) {
          const stroke = owner => owner.failing ? "#d6404d" : owner.color;
          let start = 0;
          const shares = owners.map(owner => {
            const first = start, gap = owners.length > 1 ? Math.min(70, slotCount(owner.slots) / 4) : 0;
            start += slotCount(owner.slots);
            return svg("path", {class: "share", d: arcs([[first + gap / 2, start - 1 - gap / 2]], 83), stroke: stroke(owner)});
          });
          const parts = [
            svg("circle", {r: 106}), ...shares,
            ...owners.map(owner => svg(
              "path", {class: "owned", d: arcs(owner.slots, 106), stroke: stroke(owner)},
              svg("title", {}, `${owner.name}: ${whole(slotCount(owner.slots))} slots`))),
            ...moves.map(move => svg("path", {class: "moving", d: arcs(move.slots, 122, 40), stroke: move.color})),
            svg("text", {class: "big", y: 0}, whole(served)),
            svg("text", {y: 19}, served === SLOTS ? "slots, all served" : `of ${whole(SLOTS)} slots served`),
            svg("text", {y: 35}, caption),
          ];
          const old = $("ring").children;
          if (old.length !== parts.length || parts.some((part, index) => !part.isEqualNode(old[index]))) {
            $("ring").replaceChildren(...parts);
          }
        }

        const gridLines = (levels, y, left, right, format) => levels.flatMap(level => [
          svg("line", {x1: left, x2: right, y1: y(level), y2: y(level)}),
          svg("text", {x: left - 6, y: y(level) + 4, "text-anchor": "end"}, format(level)),
        ]);

        // The last minute of one figure.
        class Chart {
          constructor(title, format, read, top) {
            Object.assign(this, {format, read, top, points: [], value: html("output", {}), plot: svg("svg", {})});
            $("charts").append(html("section", {}, html("h2", {}, title, this.value), this.plot));
          }

          add(nodes) {
            const now = performance.now(), value = this.read(nodes);
            this.points = [...this.points.filter(([time]) => now - time < 60000), [now, value]];
            this.value.textContent = this.format(value);
            const peak = largest(this.points.map(point => point[1])) || 1;
            const step = this.format === bytes ? 2 ** Math.floor(Math.log2(peak)) : 10 ** Math.floor(Math.log10(peak));
            const top = this.top ?? Math.ceil(peak * 1.05 / step) * step;
            const left = 54, right = this.plot.clientWidth, y = value => 86 - 78 * value / top;
            const parts = gridLines([0, top / 2, top], y, left, right, this.format);
            const runs = [[]];
            for (const [time, value] of this.points) {
              if (known(value)) runs.at(-1).push([right - (right - left) * (now - time) / 60000, y(value)]);
              else runs.push([]);
            }
            for (const run of runs.filter(run => run.length)) {
              const d = `M${run[0]}L${run.join("L")}`;
              parts.push(svg("path", {class: "area", d: `${d}V86H${run[0][0]}Z`}), svg("path", {class: "trace", d}));
            }
            this.plot.replaceChildren(
              ...parts, svg("text", {x: left, y: 102}, "1 min ago"),
              svg("text", {x: right, y: 102, "text-anchor": "end"}, "now"));
          }
        }
        """#
}
