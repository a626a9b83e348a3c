// The pauses that busy HTTP servers ask for. Format: RFC 9110, section 10.2.3.

/** A shorter pause would allow a loop of requests, and a longer one is more likely a mistake than meant. */
const pauseBounds = { leastMs: 1_000, mostMs: 3_600_000 }

/** The pause that a Retry-After header asks for, in seconds or as a date. Undefined if it is missing or unreadable. */
export function retryAfterMs(header: string | null | undefined, nowMs: number): number | undefined {
  const text = header?.trim() ?? ''
  const askedMs = /^\d+(\.\d+)?$/.test(text) ? Number(text) * 1_000 : httpDateMs(text) - nowMs
  if (Number.isNaN(askedMs)) return undefined

  return Math.min(Math.max(askedMs, pauseBounds.leastMs), pauseBounds.mostMs)
}

/** All three forms of an HTTP date start with the day's name and are in GMT, which one of them does not say. */
function httpDateMs(text: string): number {
  if (!/^[A-Z][a-z]{2}/.test(text)) return Number.NaN
  return Date.parse(text.endsWith('GMT') ? text : `${text} GMT`)
}
