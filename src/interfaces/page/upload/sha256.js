// SHA-256 (FIPS 180-4). Browsers provide it only on https and loopback, so a page behind a plain HTTP proxy computes it itself.

/** @param {Uint8Array<ArrayBuffer>} bytes */
export async function sha256(bytes) {
  return crypto.subtle ? new Uint8Array(await crypto.subtle.digest('SHA-256', bytes)) : scriptedSha256(bytes)
}

// The standard derives its constants from the fractional parts of the roots of the first 64 primes, which end at 311.
const numbers = Array.from({ length: 310 }, (_, index) => index + 2)
const primes = numbers.filter((number) => numbers.every((other) => other >= number || number % other !== 0))
const fraction = (/** @type {number} */ root) => (root % 1) * 2 ** 32
const initial = Int32Array.from(primes.slice(0, 8), (prime) => fraction(Math.sqrt(prime)))
const constants = Int32Array.from(primes, (prime) => fraction(Math.cbrt(prime)))

/** @type {(word: number, bits: number) => number} */
const rotate = (word, bits) => (word >>> bits) | (word << (32 - bits))

/** @param {Uint8Array} bytes */
export function scriptedSha256(bytes) {
  // The padding is a one bit, zeros, and the length in bits, up to a multiple of 64 bytes.
  const padded = new Uint8Array(Math.ceil((bytes.length + 9) / 64) * 64)
  const view = new DataView(padded.buffer)
  padded.set(bytes)
  padded[bytes.length] = 0x80
  view.setBigUint64(padded.length - 8, BigInt(bytes.length) * 8n)

  const state = initial.slice()
  const words = new Int32Array(64)
  const word = (/** @type {number} */ index) => words[index] ?? 0

  for (let start = 0; start < padded.length; start += 64) {
    // The message schedule.
    for (let i = 0; i < 16; i++) words[i] = view.getInt32(start + 4 * i)
    for (let i = 16; i < 64; i++) {
      const x = word(i - 15)
      const y = word(i - 2)
      const mixed = (rotate(x, 7) ^ rotate(x, 18) ^ (x >>> 3)) + (rotate(y, 17) ^ rotate(y, 19) ^ (y >>> 10))
      words[i] = word(i - 16) + word(i - 7) + mixed
    }

    // The compression function.
    let [a = 0, b = 0, c = 0, d = 0, e = 0, f = 0, g = 0, h = 0] = state
    for (let i = 0; i < 64; i++) {
      const choice = (e & f) ^ (~e & g)
      const temp1 = h + (rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25)) + choice + (constants[i] ?? 0) + word(i)
      const temp2 = (rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22)) + ((a & b) ^ (a & c) ^ (b & c))
      h = g
      g = f
      f = e
      e = (d + temp1) | 0
      d = c
      c = b
      b = a
      a = (temp1 + temp2) | 0
    }

    state.set([a, b, c, d, e, f, g, h].map((value, index) => value + (state[index] ?? 0)))
  }

  // Reuse the start of the padded buffer for the digest.
  for (const [index, value] of state.entries()) view.setInt32(4 * index, value)
  return padded.slice(0, 32)
}
