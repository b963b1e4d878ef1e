extension Page {
    /// Polls this node and its peers once a second, and computes rates from consecutive samples.
    static let dataScript = #"""
        // By node ID: the last two samples, and whether a request is under way.
        const feeds = new Map();
        let login, charts;

        async function get(url, headers = {}) {
          const response = await fetch(url, {headers, signal: AbortSignal.timeout(5000)});
          if (!response.ok) throw new Error(await response.text());
          return response.json();
        }

        function feedOf(id) {
          if (!feeds.has(id)) feeds.set(id, {});
          return feeds.get(id);
        }

        function record(feed, status) {
          if (status.micros !== feed.now?.micros) [feed.before, feed.now] = [feed.now, status];
          feed.heard = performance.now();
        }

        const address = (host, port) => `${host.includes(":") ? `[${host}]` : host}:${port}`;
        const pageOf = node => `http://${address(node.hostname || node.host, node.metricsPort)}/`;

        // A peer that does not answer holds up nothing: its figures age and disappear.
        function pollPeer(node) {
          const feed = feedOf(node.id);
          if (feed.isBusy || !node.metricsPort || !node.host) return;
          feed.isBusy = true;
          return get(pageOf(node) + "status.json")
            .then(status => status.id === node.id && record(feed, status), () => feed.heard = undefined)
            .finally(() => feed.isBusy = false);
        }

        // A node with its figures. What is unknown, or spans a restart, is NaN.
        function measured(node) {
          const feed = feedOf(node.id), now = performance.now() - feed.heard < 3000 ? feed.now : undefined;
          const before = feed.before, seconds = (now?.micros - before?.micros) / 1e6;
          const pick = (status, name, label) => label ? status?.metrics[name]?.[label] : status?.metrics[name];
          const value = (name, label) => pick(now, name, label) ?? NaN;
          const rate = (name, label) => {
            const change = value(name, label) - pick(before, name, label);
            return change >= 0 ? change / seconds : NaN;
          };
          const calls = now?.requestCounts?.map((total, index) => total - before?.requestCounts?.[index]) ?? [];
          return {...node, status: now, value, rate, calls: calls.every(each => each >= 0) ? calls : []};
        }

        function hitRate(nodes) {
          const hits = sum(nodes.map(node => node.rate("keyspace_hits_total")));
          return hits / (hits + sum(nodes.map(node => node.rate("keyspace_misses_total"))));
        }

        // Interpolated within its bucket, as Prometheus does.
        function p99(nodes) {
          const bounds = nodes.find(node => node.status?.requestBounds)?.status.requestBounds ?? [];
          const calls = [...bounds, 0].map((_, index) => sum(nodes.map(node => node.calls[index])));
          const rank = 0.99 * calls.at(-1), index = calls.findIndex(each => each >= rank);
          if (!(rank > 0)) return NaN;
          if (index === bounds.length) return bounds.at(-1);
          const low = bounds[index - 1] ?? 0, below = calls[index - 1] ?? 0;
          return low + (bounds[index] - low) * (rank - below) / (calls[index] - below);
        }

        // Replicas repeat the writes and the data of their primaries, so totals leave them out.
        const primaries = nodes => nodes.filter(node => !node.primary);
        const totalRate = name => nodes => sum(primaries(nodes).map(node => node.rate(name)));
        const total = name => nodes => sum(primaries(nodes).map(node => node.value(name)));
        const lags = node => node?.status?.metrics.replica_lag_seconds ?? {};

        const nodeCharts = () => [
          new Chart("Commands per second", count, totalRate("commands_total")),
          new Chart("Hit rate", percent, hitRate, 1),
          new Chart("Latency, p99", micros, p99),
          new Chart("Memory", bytes, total("memory_used_bytes")),
          new Chart("Evictions per second", count, totalRate("evicted_keys_total")),
          new Chart("Replication lag", millis, nodes => 1000 * largest(nodes.flatMap(node => Object.values(lags(node))))),
        ];

        const proxyCharts = () => [
          new Chart("Commands per second", count, totalRate("proxy_commands_total")),
          new Chart("Clients", count, total("proxy_clients")),
          new Chart("Redirects per second", count, totalRate("proxy_redirects_total")),
          new Chart("Held requests", count, total("proxy_held_requests")),
          new Chart("CPU", percent, nodes =>
            totalRate("proxy_cpu_user_seconds_total")(nodes) + totalRate("proxy_cpu_system_seconds_total")(nodes)),
          new Chart("Memory", bytes, total("proxy_memory_resident_bytes")),
        ];

        // By node ID. A replica has its primary's color, so a shard keeps its color through a failover.
        const colors = new Map();

        // Primaries by address, each before its replicas.
        function arrange(nodes) {
          const heads = nodes.filter(node => !nodes.some(other => other.id === node.primary && !other.primary));
          heads.sort((a, b) => a.name.localeCompare(b.name, "en", {numeric: true}));
          const taken = new Set();
          return heads.flatMap((head, index) => {
            let color = colors.get(head.id);
            if (!color || head.slots.length && taken.has(color)) {
              const used = heads.map(other => colors.get(other.id));
              color = COLORS.find(each => !used.includes(each)) ?? COLORS[index % COLORS.length];
            }
            if (head.slots.length) taken.add(color);
            const shard = [head, ...nodes.filter(node => node.primary === head.id && !heads.includes(node))];
            for (const node of shard) colors.set(node.id, color);
            return shard.map(node => ({...node, color}));
          });
        }

        const findings = node => node.status?.findings ?? [];
        const isRefusing = node => findings(node).some(each => each.failing);

        // What the nodes report, and the values that should be the same on all. Returns them, the failing ones first.
        function drawHealth(nodes, status) {
          const groups = new Map();
          for (const node of nodes) {
            for (const each of findings(node)) {
              const key = [each.failing, each.message].join();
              groups.set(key, {...each, names: [...groups.get(key)?.names ?? [], node.name]});
            }
          }
          const own = [...groups.values()].map(({failing, message, names}) =>
            ({failing, message: `${names[0]}${names.length > 1 ? ` and ${names.length - 1} more` : ""}: ${message}`}));
          const differing = status.comparisons.filter(mine => mine.value !== null && nodes.some(node =>
            (node.status?.comparisons?.find(each => each.message === mine.message)?.value ?? mine.value) !== mine.value));
          const all = [...own.filter(each => each.failing), ...differing, ...own.filter(each => !each.failing)];
          $("health").replaceChildren(...all.map(each => html("p", {}, span(each.failing ? "bad" : "warn", each.message))));
          return all;
        }

        function drawNodes(nodes, isProxy) {
          const heading = ["Node", "Role", "State", "Slots", "Keys", "Ops/s", "Hit rate", "p99", "Memory", "Lag"];
          const columns = isProxy ? 4 : heading.length;
          const hasZones = nodes.some(node => node.zone);
          const shown = (cells, zone) => [...cells.slice(0, 3), ...hasZones ? [zone] : [], ...cells.slice(3, columns)];
          drawTable("nodes", shown(heading, "Zone"), nodes.map(node => {
            const role = node.primary || node.value("primary") === 0 ? "replica" : "primary";
            const problem = node.status?.notReady, used = node.value("memory_used_bytes");
            const limit = node.value("memory_max_bytes");
            const name = node.myself ? html("b", {}, node.name)
              : node.metricsPort ? html("a", {href: pageOf(node)}, node.name) : node.name;
            return shown([
              [dot(node.color, role), name], role,
              node.failing ? span("bad", "failing") : problem ? span(isRefusing(node) ? "bad" : "warn", problem)
                : isRefusing(node) ? span("bad", "refusing")
                : findings(node).length ? span("warn", "warning") : span("good", "ok"),
              node.primary ? "–" : whole(slotCount(node.slots)), count(node.value("keys")),
              count(node.rate("commands_total")), percent(hitRate([node])), micros(p99([node])),
              limit > 0 ? [bytes(used), bar(used / limit)] : bytes(used),
              millis(1000 * lags(nodes.find(other => other.id === node.primary))[node.name]),
            ], node.zone || "–");
          }));
          const heard = nodes.filter(node => node.status).length;
          $("coverage").textContent = isProxy || heard === nodes.length ? ""
            : `figures from ${heard} of ${nodes.length}: this browser cannot read the metrics port of the others`;
        }

        // Each node compresses for itself, so replicas count too.
        function drawCompression(nodes) {
          const all = name => sum(nodes.map(node => node.value(name)));
          const load = sum(["compression", "compression_training", "decompression"].flatMap(part =>
            nodes.map(node => node.rate(`${part}_cpu_seconds_total`))));
          $("compression").textContent = !(all("compressed_values") > 0) ? ""
            : `Compression saves ${bytes(all("compression_saved_bytes"))} on ${count(all("compressed_values"))} values`
              + (known(load) ? `, and takes ${percent(load)} of a CPU.` : ".");
        }

        function drawMigrations(nodes) {
          const moves = new Map(), node = id => nodes.find(each => each.id === id) ?? {name: id, color: "gray"};
          for (const reporter of nodes) {
            for (const move of reporter.status?.migrations ?? []) {
              // Both ends report a migration. The source knows more.
              const key = [move.source, move.target, move.slots[0]].join();
              if (reporter.id === move.source || !moves.has(key)) moves.set(key, {...move, color: node(move.target).color});
            }
          }
          $("migrations").replaceChildren(...[...moves.values()].map(move => html(
            "li", {}, `${node(move.source).name} → ${node(move.target).name}`, html("br", {}),
            span("soft", `${whole(slotCount(move.slots))} slots, ${move.state}, ${count(move.keys)} keys sent`))));
          return [...moves.values()];
        }

        function drawKeys(nodes, access, hasHiddenPrefixes) {
          const keys = nodes.flatMap(node => (node.status?.hotKeys ?? []).map(key => ({...key, node})))
            .sort((a, b) => b.rate - a.rate).slice(0, 8);
          drawTable("keys", ["Key", "Node", "Requests/s"], keys.map(key => [
            key.name === null ? span("soft", "name hidden") : html("code", {title: key.name}, key.name),
            key.node.name, [count(key.rate), bar(key.rate / keys[0].rate)],
          ]));
          if (access === "wrongLogin") login = null;
          const isHidden = keys.some(key => key.name === null);
          $("login").hidden = access === "refused" || !(isHidden || hasHiddenPrefixes);
          $("keys-note").textContent = login === null ? "Wrong user or password."
            : !keys.length ? "No key has enough requests to be listed."
            : !isHidden ? ""
            : access === "refused" ? "Names are not available on this connection. Use coronet top."
            : "Log in to see the names on this node that your user may read.";
        }

        function drawCores(node) {
          const cores = Object.keys(node.status.metrics.core_keys ?? {}).sort((a, b) => a - b);
          drawTable("cores", ["Core", "Load", "Ops/s", "Hops/s", "Clients", "Keys"], cores.map(core => {
            const load = node.rate("core_cpu_seconds_total", core);
            return [
              core, [percent(load), bar(load)], count(node.rate("core_commands_total", core)),
              count(node.rate("core_hops_total", core)), whole(node.value("core_clients", core)),
              count(node.value("core_keys", core)),
            ];
          }));
        }

        function showState(kind, text) {
          Object.assign($("state"), {className: kind, textContent: text});
        }

        function draw(status, topology) {
          const name = location.hostname + (+status.port ? `:${status.port}` : ""), isCluster = topology.nodes.length > 0;
          const self = measured({id: status.id, name, myself: true, slots: [[0, SLOTS - 1]]});
          const members = topology.nodes.map(node =>
            measured({...node, name: node.host ? address(node.host, node.port) : name}));
          const nodes = arrange(isCluster || status.proxy ? members : [self]);
          const cores = topology.cores.map((slots, core) =>
            ({slots, name: `core ${core}`, color: COLORS[core % COLORS.length]}));
          const owners = isCluster ? nodes.filter(node => node.slots.length) : cores;
          const noun = isCluster ? ["primary", "primaries"] : ["core", "cores"];
          const slotsOf = list => slotCount(list.flatMap(owner => owner.slots));
          const live = owners.filter(owner => !owner.failing), uncovered = SLOTS - slotsOf(live);
          // An owner that sees the cluster as down serves nothing. This node's view stands in for one that cannot be read.
          const serving = live.filter(owner => (owner.status ?? status).metrics.cluster_up !== 0);
          const share = serving.length < owners.length ? `${serving.length} of ${owners.length}` : owners.length;
          drawRing(owners, drawMigrations(nodes), slotsOf(serving), `by ${share} ${noun[+(owners.length !== 1)]}`);
          drawNodes(nodes, status.proxy);
          charts ??= status.proxy ? proxyCharts() : nodeCharts();
          for (const chart of charts) chart.add(status.proxy ? [self] : nodes);
          $("details").hidden = status.proxy;
          drawCompression(nodes);
          drawGroups(nodes, status);
          drawCurve(nodes);
          drawKeys(nodes, status.keyAccess, status.groupPrefixes.some(([, prefix]) => prefix === null));
          drawCores(self);

          const version = Object.keys(status.metrics.version_info ?? status.metrics.proxy_version_info);
          $("about").textContent = `${status.proxy ? "proxy" : "node"} ${name} · version ${version}`;
          document.title = `Coronet ${name}`;
          const failing = nodes.filter(node => node.failing).length;
          const conditions = drawHealth(nodes, status);
          const down = status.metrics.cluster_up === 0 ? "Cluster down: " : "";
          if (uncovered) showState("bad", `${down}${whole(uncovered)} slots uncovered`);
          else if (status.notReady) showState(isRefusing(self) ? "bad" : "warn", `Not ready: ${status.notReady}`);
          else if (failing) showState("warn", `${failing} of ${nodes.length} nodes failing`);
          else if (conditions[0]?.failing) showState("bad", "Refusing requests");
          else if (conditions.length) showState("warn", `${conditions.length} warning${conditions.length > 1 ? "s" : ""}`);
          else showState("good", "Healthy");
        }

        async function update() {
          try {
            const [status, topology] = await Promise.all([get("status.json", login ?? {}), get("topology.json")]);
            const peers = topology.nodes.filter(node => !node.myself).map(pollPeer);
            await Promise.race([Promise.all(peers), new Promise(resolve => setTimeout(resolve, charts ? 300 : 1500))]);
            record(feedOf(status.id), status);
            draw(status, topology);
            document.body.className = "";
          } catch (error) {
            document.body.className = "stale";
            showState("bad", `No answer: ${error.message}`);
          }
          setTimeout(update, 1000);
        }

        $("login").addEventListener("submit", event => {
          event.preventDefault();
          const {user, password} = event.target.elements;
          const utf8 = new TextEncoder().encode(`${user.value || "default"}:${password.value}`);
          login = {Authorization: "Basic " + btoa(String.fromCharCode(...utf8))};
          password.value = "";
        });
        update();
        """#
}
