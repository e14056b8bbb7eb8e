"""Medians and ranges over the rounds, as Markdown tables."""
import math
from dataclasses import dataclass, field
from statistics import median

TOLERANCE = 0.1  # how much worse than the baseline a row may be without a mark


@dataclass(frozen=True)
class Row:
    label: str
    unit: str  # a rate ends in "/s"; any other is a time

    @property
    def is_rate(self) -> bool:
        return self.unit.endswith("/s")


@dataclass
class Samples:
    """The figures of one row, one per round."""
    ours: list[float] = field(default_factory=list)
    peer: list[float] = field(default_factory=list)
    baseline: list[float] = field(default_factory=list)


def _number(value: float) -> str:
    """Rounds to three significant digits, without an exponent."""
    rounded = float(f"{value:.3g}")
    decimals = 2 - math.floor(math.log10(rounded)) if rounded else 0
    return f"{rounded:,.{max(decimals, 0)}f}"


def _summary(values: list[float]) -> str:
    middle, lowest, highest = (_number(statistic(values)) for statistic in (median, min, max))
    return f"{middle} ({lowest} to {highest})" if len(values) > 1 else middle


def _speedups(row: Row, ours: list[float], others: list[float]) -> list[float]:
    """How many times as fast Metronome was in each round."""
    return [a / b if row.is_rate else b / a for a, b in zip(ours, others, strict=True)]


def _cells(row: Row, samples: Samples) -> list[str]:
    speedups = _speedups(row, samples.ours, samples.peer)
    ratio = _summary(speedups)
    cells = [row.label, row.unit, _summary(samples.ours), _summary(samples.peer)]
    cells.append(f"**{ratio}**" if median(speedups) < 1 else ratio)
    if samples.baseline:
        speedups = _speedups(row, samples.ours, samples.baseline)
        loss = 1 - median(speedups) if row.is_rate else 1 / median(speedups) - 1
        mark = f" **{100 * loss:.0f} % worse**" if loss > TOLERANCE else ""
        cells += [_summary(samples.baseline), _summary(speedups) + mark]
    return cells


def table(rows: dict[Row, Samples], peer: str, baseline: str) -> str:
    """Has columns for the baseline if that was measured."""
    header = ["Benchmark", "Unit", "Metronome", peer, "Times as fast"]
    if any(samples.baseline for samples in rows.values()):
        header += [baseline, f"Times as fast as {baseline}"]
    lines = [header, ["---"] * len(header), *(_cells(row, samples) for row, samples in rows.items())]
    return "\n".join(f"| {' | '.join(cells)} |" for cells in lines)
