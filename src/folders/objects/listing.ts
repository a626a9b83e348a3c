// Walks sorted keys as a listing does: within a prefix, after a marker, and with all keys below a delimiter rolled up
// into one prefix. It seeks past each such prefix, so a page costs the same however many keys there are. Pure.

export interface ListQuery {
  prefix: string
  /** Empty for no delimiter. */
  delimiter: string
  /** Only keys and common prefixes that sort after this. If it is a common prefix, nothing below it is listed. */
  after: string
  /** The most entries in a page, counting both keys and common prefixes. */
  limit: number
}

interface Keyed {
  key: string
  bytes: Buffer
}

/** Iterates in order over the keys that sort at or after `first`. */
type Seek<T> = (first: Buffer) => Iterable<T>

/** Yields keys, and common prefixes as strings. `isInclusive`: the key `after` itself is yielded too. */
export function* walkKeys<T extends Keyed>(
  seek: Seek<T>,
  { prefix, delimiter, after }: Omit<ListQuery, 'limit'>,
  { isInclusive = false } = {},
): Generator<T | string> {
  const prefixBytes = Buffer.from(prefix)
  const marker = Buffer.from(after)

  // Each round reads keys from `seekKey` on, until a common prefix makes it seek again.
  let seekKey: Buffer | undefined = prefixBytes.compare(marker) > 0 ? prefixBytes : marker
  while (seekKey) {
    const keys = seek(seekKey)
    seekKey = undefined

    for (const entry of keys) {
      if (!entry.key.startsWith(prefix)) return

      const delimiterAt = delimiter === '' ? -1 : entry.key.indexOf(delimiter, prefix.length)
      if (delimiterAt < 0) {
        if (isInclusive || entry.key !== after) yield entry
        continue
      }

      const commonPrefix = entry.key.slice(0, delimiterAt + delimiter.length)
      if (Buffer.from(commonPrefix).compare(marker) > 0) yield commonPrefix

      // Seek past every key with this prefix: 0xff never occurs in UTF-8.
      seekKey = Buffer.concat([Buffer.from(commonPrefix), Buffer.of(0xff)])
      break
    }
  }
}

/** Merges two sorted sequences of keys, without duplicates. */
export function* mergeKeys<T extends Keyed>(one: Iterable<T>, other: Iterable<T>): Generator<T> {
  const rest = other[Symbol.iterator]()
  try {
    let next = rest.next()
    for (const own of one) {
      while (!next.done && next.value.bytes.compare(own.bytes) <= 0) {
        if (next.value.key !== own.key) yield next.value
        next = rest.next()
      }
      yield own
    }

    while (!next.done) {
      yield next.value
      next = rest.next()
    }
  } finally {
    rest.return?.()
  }
}
