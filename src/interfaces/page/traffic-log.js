// The transfer rates of the last minutes. The peer reports a rate only when it changes, so each entry holds until the
// next one. Pure.

/** @typedef {(import('../../api/events.ts').Traffic & { atMs: number })[]} TrafficLog The oldest entry first. */

const spanMs = 300_000

/**
 * Appends an entry, and drops those that no longer affect the plot.
 * @param {TrafficLog} log
 * @param {TrafficLog[number]} entry
 * @returns {TrafficLog}
 */
export function withTraffic(log, entry) {
  const firstNeeded = log.findLastIndex(({ atMs }) => atMs <= entry.atMs - spanMs)
  return [...log.slice(Math.max(0, firstNeeded)), entry]
}

/**
 * The corners of the plot of one rate, as `[time, rate]`. The rate counts as 0 before the first entry.
 * @param {TrafficLog} log
 * @param {'receivedPerSecond' | 'sentPerSecond'} rate
 * @param {number} nowMs
 */
export function trafficPoints(log, rate, nowMs) {
  const startMs = nowMs - spanMs
  let value = log.findLast(({ atMs }) => atMs <= startMs)?.[rate] ?? 0
  const points = [[startMs, value]]

  for (const entry of log.filter(({ atMs }) => atMs > startMs && atMs <= nowMs)) {
    points.push([entry.atMs, value], [entry.atMs, entry[rate]])
    value = entry[rate]
  }

  return [...points, [nowMs, value]]
}
