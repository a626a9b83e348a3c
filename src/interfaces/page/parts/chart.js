// An area chart of a value over time. The library is loaded when the first chart is shown. Screen readers get the
// latest value as a label.
import { html } from 'htm/preact'
import { useLayoutEffect, useRef } from 'preact/hooks'

const height = 150
/** The distances between labels of the time axis, in seconds: some minutes, or whole days. */
const timeSteps = [60, 120, 300, ...[1, 2, 7, 14, 30, 90, 180].map((count) => count * 86_400)]

const days = new Intl.DateTimeFormat(undefined, { day: 'numeric', month: 'short' })

/**
 * `points` are `[milliseconds since 1970, value]`, the oldest first. `text` makes a value readable, and `timeText` a
 * time. The axis of values reaches at least `topMin`.
 */
export function Chart({ points, text, timeText = days.format, topMin = 1, label }) {
  const container = useRef()
  const plot = useRef()
  const latestPoints = useRef()
  latestPoints.current = points

  useLayoutEffect(() => plot.current?.setData(dataOf(points)), [points])

  useLayoutEffect(() => {
    let isGone = false
    const darkMode = matchMedia('(prefers-color-scheme: dark)')

    const draw = async () => {
      const { default: Plot } = await import('uplot')
      if (isGone) return

      plot.current?.destroy()
      const { clientWidth: width } = container.current
      const options = optionsOf({ width, text, timeText, topMin, style: getComputedStyle(container.current) })
      plot.current = new Plot(options, dataOf(latestPoints.current), container.current)
    }

    const watcher = new ResizeObserver(() => plot.current?.setSize({ width: container.current.clientWidth, height }))
    watcher.observe(container.current)
    darkMode.addEventListener('change', draw)
    void draw()

    return () => {
      isGone = true
      watcher.disconnect()
      darkMode.removeEventListener('change', draw)
      plot.current?.destroy()
    }
  }, [])

  return html`<div class="chart" ref=${container} role="img" aria-label=${`${label}: ${text(points.at(-1)[1])} now`}></div>`
}

const dataOf = (points) => [points.map(([at]) => at / 1000), points.map(([, value]) => value)]

/** The canvas cannot use CSS, so its colours are read from otherwise unused properties of the container's `style`. */
function optionsOf({ width, text, timeText, topMin, style }) {
  const axis = { stroke: style.caretColor, font: `12px ${style.fontFamily}`, ticks: { show: false } }
  return {
    width,
    height,
    legend: { show: false },
    cursor: { show: false },
    scales: { y: { range: (_, _least, most) => [0, Math.max(topMin, most * 1.15)] } },
    series: [{}, { stroke: style.color, width: 2, fill: style.borderTopColor, points: { show: false } }],
    axes: [
      {
        ...axis,
        grid: { show: false },
        space: 90,
        incrs: timeSteps,
        size: 26,
        values: (_, values) => values.map((seconds) => timeText(seconds * 1000)),
      },
      {
        ...axis,
        grid: { stroke: style.outlineColor, width: 1 },
        size: 68,
        space: 44,
        values: (_, values) => values.map(text),
      },
    ],
  }
}
