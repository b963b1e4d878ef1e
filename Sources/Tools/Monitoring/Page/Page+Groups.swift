extension Page {
    /// The key groups and the hit-ratio curve, summed over the nodes.
    static let groupsScript = #"""
        const seconds = value => value < 120 ? `${Math.round(value)} s`
          : value < 7200 ? `${Math.round(value / 60)} min` : `${Math.round(value / 3600)} h`;

        function drawGroups(nodes, status) {
          const owners = nodes.filter(node => node.value("primary") === 1);
          const names = [...new Set(nodes.flatMap(node => Object.keys(node.status?.metrics.key_group_keys ?? {})))];
          const groups = names.map(name => {
            const value = metric => sum(owners.map(node => node.value("key_group_" + metric, name)));
            const rate = (metric, list = owners) => sum(list.map(node => node.rate(`key_group_${metric}_total`, name)));
            return {name, value, rate, used: value("memory_bytes")};
          }).sort((a, b) => b.used - a.used || a.name.localeCompare(b.name));
          const prefixes = new Map(status.groupPrefixes), all = sum(groups.map(group => group.used));
          const limit = value => value > 0 ? bytes(value) : "–";
          const heading = ["Group", "Prefix", "Keys", "Memory", "Max", "Reserved", "Hit rate", "Writes/s", "Evictions/s", "Idle when evicted"];
          drawTable("groups", heading, groups.map(({name, value, rate, used}) => {
            const prefix = prefixes.get(name), hits = rate("hits", nodes);
            const idle = largest(owners.map(node => node.value("key_group_evicted_idle_seconds", name)));
            return [
              name, prefix === null ? span("soft", "hidden") : html("code", {title: prefix ?? ""}, prefix ?? ""),
              count(value("keys")), [bytes(used), bar(used / (value("max_bytes") || all))],
              limit(value("max_bytes")), limit(value("reserved_bytes")), percent(hits / (hits + rate("misses", nodes))),
              count(rate("writes")), count(rate("evicted_keys")), value("evicted_keys_total") > 0 ? seconds(idle) : "–",
            ];
          }));
          $("usage").hidden = groups.length < 2;
        }

        // By size in percent of maxmemory. Each node counts by its reads.
        function curveOf(nodes) {
          const reads = node => node.value("curve_reads_per_second"), all = sum(nodes.map(reads));
          return Object.keys(nodes[0].status.metrics.curve_hit_ratio).map(Number).sort((a, b) => a - b).map(size => ({
            size, bytes: sum(nodes.map(node => node.value("curve_size_bytes", size))),
            ratio: sum(nodes.map(node => node.value("curve_hit_ratio", size) * reads(node))) / all,
          }));
        }

        function curveSentence(points) {
          const misses = size => 1 - points.find(point => point.size === size).ratio, now = misses(100);
          const cut = now > 0 ? Math.round(100 * (1 - misses(200) / now)) : 0;
          const more = cut >= 1 ? `Twice the memory would cut misses by ${cut} %.` : "Twice the memory would not cut misses.";
          const [before, after] = [percent(1 - now), percent(1 - misses(50))].map(text => text.replace("%", " %"));
          return `${more} With half, the hit rate would ${before === after ? `stay at ${before}` : `fall from ${before} to ${after}`}.`;
        }

        const CURVE_OBSTACLES = {
          too_little_traffic: "There has been too little traffic for an estimate.",
          no_maxmemory: "The curve needs maxmemory to be set.",
          no_eviction: "The curve needs a maxmemory-policy that evicts.",
        };

        function drawCurve(nodes) {
          const owners = nodes.filter(node => node.value("primary") === 1);
          const ready = owners.filter(node => node.value("curve_reads_per_second") > 0);
          const obstacle = owners.flatMap(node => Object.keys(node.status.metrics.curve_status_info ?? {}))
            .map(state => CURVE_OBSTACLES[state]).find(Boolean);
          $("sizing").hidden = !ready.length && !obstacle;
          $("curve").toggleAttribute("hidden", !ready.length);
          $("curve-coverage").textContent = ready.length && ready.length < owners.length
            ? `from ${ready.length} of ${owners.length} primaries` : "";
          if (!ready.length) return $("curve-note").textContent = obstacle ?? "";
          const points = curveOf(ready), now = points.find(point => point.size === 100);
          $("curve-note").textContent = curveSentence(points);
          const low = Math.min(0.9, Math.floor(10 * points[0].ratio) / 10);
          const top = Math.max(low + 0.1, Math.ceil(10 * points.at(-1).ratio) / 10);
          const left = 54, right = $("curve").clientWidth - 30;
          // Each doubling takes the same width.
          const x = point => left + (right - left) * Math.log2(point.size / points[0].size) / Math.log2(points.at(-1).size / points[0].size);
          const y = ratio => 176 - 156 * (ratio - low) / (top - low);
          const d = "M" + points.map(point => [x(point), y(point.ratio)]).join("L");
          $("curve").replaceChildren(
            ...gridLines([low, (low + top) / 2, top], y, left, right, percent),
            svg("path", {class: "area", d: `${d}V176H${left}Z`}), svg("path", {class: "trace", d}),
            svg("line", {class: "today", x1: x(now), x2: x(now), y1: 16, y2: 176}),
            svg("text", {class: "today", x: x(now), y: 11, "text-anchor": "middle"}, `today: ${percent(now.ratio)}`),
            ...points.map(point => svg("circle", {cx: x(point), cy: y(point.ratio), r: point === now ? 5 : 3},
              svg("title", {}, `${bytes(point.bytes)}: ${percent(point.ratio)}`))),
            ...points.filter(point => Number.isInteger(Math.log2(point.size / 25))).map(point =>
              svg("text", {x: x(point), y: 194, "text-anchor": "middle"}, bytes(point.bytes))));
        }
        """#
}
