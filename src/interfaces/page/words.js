// Formats sizes, times and counts for display. The views share these functions so that their wording matches. Pure.

const units = ['bytes', 'KB', 'MB', 'GB', 'TB', 'PB']

/** `1.5 GB`, in decimal units, as disk vendors and file managers use. */
export function sizeText(bytes) {
  let value = Math.max(0, bytes)
  let unit = 0

  // Switch to the next unit at 999.5, or rounding would give `1000 MB` instead of `1 GB`.
  while (value >= 999.5 && unit < units.length - 1) {
    value /= 1000
    unit++
  }

  if (value === 1 && unit === 0) return '1 byte'
  const isWhole = unit === 0 || value >= 10
  const number = isWhole ? Math.round(value) : value.toFixed(1).replace('.0', '')
  return `${number} ${units[unit]}`
}

export const rateText = (bytesPerSecond) => `${sizeText(bytesPerSecond)}/s`

/** `3 files`, `1 file`. */
export const counted = (number, one, many = `${one}s`) => `${number.toLocaleString('en')} ${number === 1 ? one : many}`

/** `2 proven copies`, from the `replication` of a folder's status. Undefined if the folder has nothing to copy. */
export function copiesText(replication) {
  if (!replication) return undefined
  const { state, copies, copiesWithAway, groups } = replication
  if (state === 'safe' && groups === 0 && copies === 0) return undefined
  if (state === 'unknown') return 'copies cannot be checked now'
  if (state === 'unavailable') return 'some content is unavailable'
  if (replication.uncounted) return 'copies not counted yet'

  const proven = copies === 0 ? 'no proven copy' : counted(copies, 'proven copy', 'proven copies')
  return copiesWithAway > copies ? `${proven}, ${copiesWithAway - copies} more offline` : proven
}

const timeUnits = [
  { word: 'second', seconds: 1, usedBelow: 60 },
  { word: 'minute', seconds: 60, usedBelow: 3600 },
  { word: 'hour', seconds: 3600, usedBelow: 86_400 },
  { word: 'day', seconds: 86_400, usedBelow: 86_400 * 14 },
]
const week = { word: 'week', seconds: 604_800 }

/** A duration rounded to one unit, such as `3 minutes`. From 14 days on, the unit is weeks. */
export function spanText(ms) {
  const seconds = Math.max(0, Math.round(ms / 1000))
  const unit = timeUnits.find(({ usedBelow }) => seconds < usedBelow) ?? week
  return counted(Math.max(1, Math.round(seconds / unit.seconds)), unit.word)
}

/**
 * `just now`, `3 minutes ago`, or the date if the time is a week or more ago. A time that is a minute or more in the
 * future is also shown as a date, so that the user notices the wrong clock.
 */
export function agoText(at, nowMs) {
  const pastMs = nowMs - new Date(at).getTime()
  if (pastMs > -60_000 && pastMs < 60_000) return 'just now'
  if (pastMs > 0 && pastMs < 7 * 86_400_000) return `${spanText(pastMs)} ago`
  return dateText(at)
}

const dates = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium' })
const moments = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'short' })

export const dateText = (at) => dates.format(new Date(at))
export const momentText = (at) => moments.format(new Date(at))

export const capital = (text) => text.charAt(0).toUpperCase() + text.slice(1)

const days = new Intl.DateTimeFormat(undefined, { weekday: 'long', day: 'numeric', month: 'long' })
const clockTimes = new Intl.DateTimeFormat(undefined, { timeStyle: 'short' })

export const timeText = (at) => clockTimes.format(new Date(at))

/** `Today`, `Yesterday`, `Monday, 3 May`, and for another year the whole date. */
export function dayText(at, nowMs) {
  const day = new Date(at)
  const today = new Date(nowMs)
  const yesterday = new Date(nowMs - 86_400_000)

  if (day.toDateString() === today.toDateString()) return 'Today'
  if (day.toDateString() === yesterday.toDateString()) return 'Yesterday'
  return day.getFullYear() === today.getFullYear() ? days.format(day) : dateText(at)
}

/** Natural, case-insensitive order: `Machine 2` before `machine 10`. */
export const compareNames = new Intl.Collator(undefined, { numeric: true, sensitivity: 'base' }).compare

/** Capitalizes the text, and adds a full stop unless it ends with `.`, `!` or `?`. */
export function sentence(text) {
  // With a capital letter, a CID would be another one.
  const capitalized = /^(baf|k51)\w{40}/.test(text) ? text : capital(text)
  return /[.!?]$/.test(capitalized) ? capitalized : `${capitalized}.`
}
