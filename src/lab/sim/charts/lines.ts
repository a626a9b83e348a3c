// Renders a line chart as SVG, without I/O. Each line is labelled directly, so no legend is needed. If a series has
// theoretical values, they form the line, and the measurements are drawn as dots.
import { type Heading, line, numeral, plot, short, svg, type TextPlace, text } from './frame.ts'

export interface Axis {
  name: string
  /** Uses a base-10 logarithmic scale. */
  isLogarithmic?: boolean
  /** The axis includes `from` and `to` even if no data reaches them. */
  from?: number
  to?: number
  write?: (value: number) => string
}

export interface Series {
  name: string
  points: readonly (readonly [x: number, y: number])[]
  /** Theoretical values. If given, the line follows them instead of `points`. */
  theory?: readonly (readonly [x: number, y: number])[]
  /** An index into the palette in frame.ts. */
  colour?: number
  /** Puts the label above the highest point, for charts whose lines all end at the same place. */
  isNamedOnTop?: boolean
}

export interface LineChart extends Heading {
  x: Axis
  y: Axis
  series: readonly Series[]
}

type Point = readonly [x: number, y: number]

export function lineChart({ x, y, series, ...heading }: LineChart): string {
  const allPoints = series.flatMap(({ points, theory = [] }) => [...points, ...theory])
  const xs = allPoints.map(([value]) => value)
  const ys = allPoints.map(([, value]) => value)
  const xScale = scaleOf(x, xs, [plot.left, plot.right])
  const yScale = scaleOf(y, ys, [plot.bottom, plot.top + 26])
  const place = ([x, y]: Point): Point => [xScale.at(x), yScale.at(y)]

  const lines = series.flatMap(({ points, theory, colour = 0 }) =>
    drawSeries(points.map(place), theory?.map(place), colour),
  )
  const labelPlaces = labelPlacesOf(
    series.map(({ points, isNamedOnTop = false }) => ({ points: points.map(place), isNamedOnTop })),
  )
  const labels = series.map(({ name, colour = 0 }, index) =>
    text(name, { ...labelPlaces[index]!, style: `f${colour} strong` }),
  )

  return svg(heading, [
    ...gridOf(y, yScale),
    line([plot.left, plot.bottom], [plot.right, plot.bottom], 'axis'),
    ...ticksOf(x, xScale),
    text(x.name, { x: (plot.left + plot.right) / 2, y: plot.bottom + 44, anchor: 'middle' }),
    text(y.name, { x: 24, y: plot.top + 10 }),
    ...lines,
    ...labels,
  ])
}

/** The horizontal grid lines, each with its value. */
function gridOf({ write = numeral }: Axis, scale: Scale): string[] {
  return scale.ticks.flatMap((value) => {
    const y = scale.at(value)
    return [
      line([plot.left, y], [plot.right, y], 'grid'),
      text(write(value), { x: plot.left - 10, y: y + 4.5, anchor: 'end' }),
    ]
  })
}

/** The values along the x axis. */
function ticksOf({ write = numeral }: Axis, scale: Scale): string[] {
  return scale.ticks.map((value) => text(write(value), { x: scale.at(value), y: plot.bottom + 20, anchor: 'middle' }))
}

function drawSeries(points: readonly Point[], theory: readonly Point[] | undefined, colour: number): string[] {
  const dots = points.length <= 24 ? points : []
  return [
    `<path class="line c${colour}" d="${pathOf(theory ?? points)}"/>`,
    ...dots.map(([x, y]) => `<circle class="f${colour} halo" cx="${short(x)}" cy="${short(y)}" r="4.5"/>`),
  ]
}

/** Positions each label at the end or the peak of its line, without overlaps. */
function labelPlacesOf(series: readonly Pick<Series, 'points' | 'isNamedOnTop'>[]): TextPlace[] {
  const wanted = series.map(({ points, isNamedOnTop }) => {
    if (isNamedOnTop) {
      // In SVG, the highest point has the smallest y.
      const [x, y] = points.reduce((top, point) => (point[1] < top[1] ? point : top))
      return { x: x + 13, y: y - 5 }
    }

    const [x, y] = points.at(-1)!
    return { x: x + 13, y: Math.min(y + 4.5, plot.bottom - 6) }
  })
  return apart(wanted)
}

function pathOf(points: readonly Point[]): string {
  return points.map(([x, y], index) => `${index === 0 ? 'M' : 'L'}${short(x)} ${short(y)}`).join('')
}

const labelWidth = 150
const labelHeight = 18

/** Moves labels vertically, as little as necessary, until none overlap. */
export function apart(wanted: readonly { x: number; y: number }[]): { x: number; y: number }[] {
  const movedPlaces = wanted.map((name) => ({ ...name }))
  const topToBottom = movedPlaces.toSorted((a, b) => a.y - b.y)

  for (let pass = 0; pass < 100; pass++) {
    for (const [place, upper] of topToBottom.entries()) {
      for (const lower of topToBottom.slice(place + 1)) {
        const overlap = labelHeight - (lower.y - upper.y)
        if (overlap <= 0 || Math.abs(lower.x - upper.x) > labelWidth) continue
        upper.y -= overlap / 2
        lower.y += overlap / 2
      }
    }
  }
  return movedPlaces
}

interface Scale {
  at: (value: number) => number
  ticks: number[]
}

/** The values at the two ends of an axis. */
interface Bounds {
  from: number
  to: number
}

/** The coordinates of the two ends of an axis. */
type Extent = [start: number, end: number]

/** Keeps a floating-point error from adding a step to an axis. */
const roundingMargin = 1e-9

/** Maps values to coordinates within `extent`, with round numbers as bounds and ticks. */
export function scaleOf(axis: Axis, values: readonly number[], extent: Extent): Scale {
  const includedValues = [...values, axis.from, axis.to].filter((value) => value !== undefined)
  const low = Math.min(...includedValues)
  const high = Math.max(...includedValues)
  return axis.isLogarithmic ? logarithmicScale(low, high, extent) : linearScale(low, high, extent)
}

/** A scale between two powers of ten, with at most eight steps. */
function logarithmicScale(low: number, high: number, extent: Extent): Scale {
  // `from` and `to` are exponents. The margins keep a value just beyond a power of ten from adding a whole decade.
  const from = Math.floor(Math.log10(low) + 0.05)
  const to = Math.max(Math.ceil(Math.log10(high) - roundingMargin), 1)

  const decadesPerStep = Math.ceil((to - from) / 8)
  const tickCount = Math.floor((to - from) / decadesPerStep) + 1
  const ticks = Array.from({ length: tickCount }, (_, index) => 10 ** (from + index * decadesPerStep))
  return { at: (value) => coordinateOf(Math.log10(value), { from, to }, extent), ticks }
}

/** A scale of about five steps. */
function linearScale(low: number, high: number, extent: Extent): Scale {
  // The fallbacks after `||` apply if all values are equal, or if the upper bound would be 0.
  const step = roundStep((high - low) / 5 || 1)
  const from = Math.floor(low / step) * step
  const to = Math.ceil(high / step - roundingMargin) * step || step

  const tickCount = Math.round((to - from) / step) + 1
  const ticks = Array.from({ length: tickCount }, (_, index) => from + index * step)
  return { at: (value) => coordinateOf(value, { from, to }, extent), ticks }
}

function coordinateOf(value: number, { from, to }: Bounds, [start, end]: Extent): number {
  const share = (value - from) / (to - from)
  return start + share * (end - start)
}

/** Rounds up to 1, 2 or 5 times a power of ten. */
function roundStep(least: number): number {
  const power = 10 ** Math.floor(Math.log10(least))
  return ([1, 2, 5].find((times) => times * power >= least) ?? 10) * power
}
