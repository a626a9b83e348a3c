// SHA-256 (FIPS 180-4). Browsers provide it only on https and loopback, so a page behind a plain HTTP proxy computes it itself.

/** @param {Uint8Array<ArrayBuffer>} bytes */
export async function sha256(bytes) {
  return crypto.subtle ? new Uint8Array(await crypto.subtle.digest('SHA-256', bytes)) : scriptedSha256(bytes)
}

// The standard derives its constants from the square and cube roots of the first 64 primes.
const primes = firstPrimes(64)
const initialState = Int32Array.from(primes.slice(0, 8), (prime) => fractionBits(Math.sqrt(prime)))
const roundConstants = Int32Array.from(primes, (prime) => fractionBits(Math.cbrt(prime)))

const blockBytes = 64

/** @param {Uint8Array} bytes */
export function scriptedSha256(bytes) {
  const message = padded(bytes)
  const state = initialState.slice()
  const schedule = new Int32Array(64)

  for (let start = 0; start < message.byteLength; start += blockBytes) {
    fillSchedule(schedule, message, start)
    compress(state, schedule)
  }

  const digest = new DataView(new ArrayBuffer(32))
  for (const [index, word] of state.entries()) digest.setInt32(4 * index, word)
  return new Uint8Array(digest.buffer)
}

/**
 * Appends a one bit, zeros, and the length in bits, so that the result consists of whole blocks.
 * @param {Uint8Array} bytes
 */
function padded(bytes) {
  const paddingBytesMin = 9
  const blockCount = Math.ceil((bytes.length + paddingBytesMin) / blockBytes)
  const message = new Uint8Array(blockCount * blockBytes)
  message.set(bytes)
  message[bytes.length] = 0x80

  const view = new DataView(message.buffer)
  view.setBigUint64(message.length - 8, BigInt(bytes.length) * 8n)
  return view
}

/**
 * Expands the 16 words of the block at `start` to the 64 words of the message schedule (section 6.2.2, step 1).
 * @param {Int32Array} schedule
 * @param {DataView} message
 * @param {number} start
 */
function fillSchedule(schedule, message, start) {
  for (let i = 0; i < 16; i++) schedule[i] = message.getInt32(start + 4 * i)

  for (let i = 16; i < 64; i++) {
    const x = wordAt(schedule, i - 15)
    const y = wordAt(schedule, i - 2)
    const sigma0 = rotate(x, 7) ^ rotate(x, 18) ^ (x >>> 3)
    const sigma1 = rotate(y, 17) ^ rotate(y, 19) ^ (y >>> 10)
    schedule[i] = wordAt(schedule, i - 16) + wordAt(schedule, i - 7) + sigma0 + sigma1
  }
}

/**
 * Mixes one block's schedule into the state (section 6.2.2, steps 2 to 4). `| 0` reduces a sum to 32 bits.
 * @param {Int32Array} state
 * @param {Int32Array} schedule
 */
function compress(state, schedule) {
  let [a = 0, b = 0, c = 0, d = 0, e = 0, f = 0, g = 0, h = 0] = state

  for (let i = 0; i < 64; i++) {
    const choice = (e & f) ^ (~e & g)
    const majority = (a & b) ^ (a & c) ^ (b & c)
    const sum0 = rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22)
    const sum1 = rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25)
    const temp1 = h + sum1 + choice + wordAt(roundConstants, i) + wordAt(schedule, i)
    const temp2 = sum0 + majority

    h = g
    g = f
    f = e
    e = (d + temp1) | 0
    d = c
    c = b
    b = a
    a = (temp1 + temp2) | 0
  }

  state.set([a, b, c, d, e, f, g, h].map((word, index) => word + wordAt(state, index)))
}

/** @type {(word: number, bits: number) => number} */
const rotate = (word, bits) => (word >>> bits) | (word << (32 - bits))

/** @type {(words: Int32Array, index: number) => number} */
const wordAt = (words, index) => words[index] ?? 0

/** @param {number} count */
function firstPrimes(count) {
  /** @type {number[]} */
  const found = []
  for (let candidate = 2; found.length < count; candidate++) {
    if (found.every((prime) => candidate % prime !== 0)) found.push(candidate)
  }
  return found
}

/**
 * Shifts the first 32 bits of a number's fractional part before the point.
 * @param {number} number
 */
function fractionBits(number) {
  return (number % 1) * 2 ** 32
}
