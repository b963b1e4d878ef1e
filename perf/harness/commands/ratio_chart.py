"""The chart of perf/commands: a named row for each family, application and expensive command."""

import math

#: A heading -> the name of each row under it -> its ratios on one core and on two.
Groups = dict[str, dict[str, list[float]]]
SERIES = (("One core", "coronet", "o"), ("Two cores", "memcached", "D"))


def draw(groups: Groups) -> str:
    from .. import style

    rows: list[tuple[str, list[float]]] = []
    for heading, members in groups.items():
        if members:
            rows += [(heading, []), *members.items()]
    measured = {place: ratios for place, (_, ratios) in enumerate(rows) if ratios}

    figure, (axis,) = style.figure(height=1.7 + 0.235 * len(rows))
    for index, (label, colour, marker) in enumerate(SERIES):
        axis.plot([ratios[index] for ratios in measured.values()], list(measured), marker, color=style.colour(colour), label=label)
        for place, ratios in measured.items():
            # The lower figure stands left of its mark and the higher one right, so they never overlap.
            is_lower = index == ratios.index(min(ratios))
            axis.annotate(
                f"{ratios[index]:.2f}", (ratios[index], place), xytext=(-7 if is_lower else 7, 0), textcoords="offset points",
                ha="right" if is_lower else "left", va="center", fontsize=9, color=style.colour(colour))
    for place, ratios in measured.items():
        axis.plot(ratios, [place, place], color=style.colour("grid"), linewidth=3, zorder=1)
    axis.axvline(1, color=style.colour("quiet"), linewidth=0.8, linestyle=":", zorder=1)

    everything = [1.0, *(ratio for ratios in measured.values() for ratio in ratios)]
    low, high = min(everything) / 1.4, max(everything) * 1.4
    ticks = [2.0**power for power in range(math.ceil(math.log2(low)), math.floor(math.log2(high)) + 1)]
    axis.set_xscale("log", base=2)
    axis.set_xticks(ticks, [f"{tick:g} ×" for tick in ticks])
    axis.set_yticks(range(len(rows)), [name for name, _ in rows])
    for tick, (_, ratios) in zip(axis.get_yticklabels(), rows, strict=True):
        if not ratios:
            tick.set(fontweight="bold", color=style.colour("ink"))
    axis.set(xlim=(low, high), ylim=(len(rows) - 0.3, -0.5), xlabel="CPU time relative to the better of Redis and Valkey")
    axis.grid(False)
    axis.legend(frameon=False, loc="upper right")
    subtitle = "Below 1, Coronet needs less. Commands run in pipelines of 16; n is the size of a collection."
    return str(style.svg(style.finish(figure, "CPU time of commands and applications", subtitle), "commands"))
