// The stored form of the alerts that have been announced, and of those that wait to be sent.
import { count, flag, list, maybe, message, row, type TypeOf, text, word } from '../../../core/shapes.ts'
import { kind, refuseStored, words } from '../problems/formats.ts'

const storedAlert = row('alert', {
  event: word('event', ['begin', 'end']),
  id: words,
  kind,
  title: words,
  message: words,
  from: words,
  machine: maybe(words),
  folder: maybe(words),
  at: text('time', 40),
})
const storedIncident = row('incident', { id: words, isOpen: flag, repeats: count('count'), alert: storedAlert })
const anyLength = Number.POSITIVE_INFINITY
const storedState = row('alerts', {
  incidents: list('incidents', storedIncident, anyLength),
  /** The alerts that wait in the URL's outbox. */
  url: list('alerts', storedAlert, anyLength),
  /** The alerts that wait in the desktop's outbox. */
  desktop: list('alerts', storedAlert, anyLength),
  /** A hash of the URL to which the open incidents have been sent; empty if no URL is set. */
  target: text('hash', 64),
})
export type StoredState = TypeOf<typeof storedState>
export const stateEncoding = message(storedState, { refuse: refuseStored })
