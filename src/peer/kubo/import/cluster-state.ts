// Reads the file that `ipfs-cluster-service state export` writes: a JSON object for each pin, one on each line.
/// <reference lib="esnext.temporal" />
import { createReadStream } from 'node:fs'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { encodingOf } from '../../../base/text-file.ts'
import { parseCid } from '../../../core/cid.ts'
import { NodeError } from '../../home/errors.ts'
import { importLimits } from './limits.ts'

export interface ClusterPin {
  cid: string
  label: string | undefined
  /** Undefined if the pin does not say. */
  copies: number | 'everywhere' | undefined
  expiresMs: number | undefined
  hasMetadata?: true
  /** It is the root of content that is spread over the nodes, none of which pins it. */
  isSharded?: true
}

/** The type of such a root, and its number before IPFS Cluster 1.0. */
const shardedTypes: unknown[] = ['meta-pin', 4]

/** Throws REQUEST_INVALID for the whole file if one line is wrong, since its pin would get the wrong terms. */
export async function readClusterState(path: string, { signal }: Abortable): Promise<ClusterPin[]> {
  const pins: ClusterPin[] = []
  let lineNumber = 0

  try {
    for await (const line of linesOf(createReadStream(path, { signal }))) {
      lineNumber++
      // `trim` also removes a byte order mark.
      if (line.trim() === '') continue

      pins.push(clusterPinIn(line.trim(), lineNumber))
      if (pins.length > importLimits.pinsMax) throw new Error(`it has more than ${importLimits.pinsMax} pins`)
    }

    // An export that fails leaves an empty file.
    if (pins.length === 0) throw new Error('it has no pins')
  } catch (error) {
    signal?.throwIfAborted()
    const isMisencoded = codeOf(error) === 'ERR_ENCODING_INVALID_ENCODED_DATA'
    const reason = isMisencoded ? 'it is not in UTF-8; export it again, or convert it' : sentenceOf(error)
    const why = `${path} is not what 'ipfs-cluster-service state export' writes: ${reason}`
    throw new NodeError('REQUEST_INVALID', why, { cause: error })
  }

  return pins
}

/** PowerShell redirects output as UTF-16. */
async function* linesOf(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  let decoder: TextDecoder | undefined
  let rest = ''

  for await (const piece of pieces) {
    decoder ??= new TextDecoder(encodingOf(piece), { fatal: true })
    const lines = (rest + decoder.decode(piece, { stream: true })).split(/\r?\n|\r(?!$)/)
    rest = lines.pop()!
    if (rest.length > importLimits.answerBytesMax) throw new Error('it has a line that is too long for a pin')

    yield* lines
  }
  yield rest + (decoder?.decode() ?? '')
}

/** Throws a SyntaxError that names the line and the wrong field. Pure. */
export function clusterPinIn(line: string, lineNumber: number): ClusterPin {
  const fields = objectIn(line)
  if (!fields)
    throw new SyntaxError(
      `line ${lineNumber} is not a whole JSON object in UTF-8; each pin must be on one line, not indented or in a list`,
    )

  /** `parse` returns null for a wrong value. */
  const read = <T>(name: string, expected: string, parse: (value: unknown) => T | null): T => {
    const parsed = parse(fields[name] ?? undefined)
    if (parsed !== null) return parsed

    const value = JSON.stringify(fields[name])?.slice(0, 80) ?? 'missing'
    throw new SyntaxError(`in line ${lineNumber}, ${name} is ${value}, but must be ${expected}`)
  }

  // IPFS Cluster makes the larger number of copies, and repairs only below the smaller one.
  const copiesMost = read('replication_factor_max', 'a whole number', copiesIn)
  const copiesLeast = read('replication_factor_min', 'a whole number', copiesIn)

  return {
    cid: read('cid', 'a CID', cidIn),
    label: read('name', 'text', labelIn),
    copies: copiesMost ?? copiesLeast,
    expiresMs: read('expire_at', 'a time with its zone, such as 2030-12-31T23:00:00Z', expiryIn),
    ...(Object.keys(fields.metadata ?? {}).length > 0 && { hasMetadata: true }),
    ...(shardedTypes.includes(fields.type) && { isSharded: true }),
  }
}

function objectIn(line: string): Record<string, unknown> | undefined {
  try {
    return line.startsWith('{') ? JSON.parse(line) : undefined
  } catch {
    return undefined
  }
}

/** Releases before 1.0 wrote a CID as a DAG-JSON link. */
function cidIn(value: unknown): string | null {
  const text = typeof value === 'string' ? value : Object(value)['/']
  return parseCid(String(text))?.toString() ?? null
}

function labelIn(value: unknown): string | undefined | null {
  if (value === undefined || value === '') return undefined
  return typeof value === 'string' ? value : null
}

function copiesIn(value: unknown = 0): ClusterPin['copies'] | null {
  const factor = typeof value === 'string' && /^-?\d+$/.test(value) ? Number(value) : value
  if (typeof factor !== 'number' || !Number.isInteger(factor) || factor < -1) return null

  if (factor === -1) return 'everywhere'
  return factor > 0 ? factor : undefined
}

/** A pin that never expires has the year 1, or 1970. `Date.parse` would guess, and can take the year 1 for 2001. */
function expiryIn(value: unknown): number | undefined | null {
  if (value === undefined) return undefined

  try {
    const { epochMilliseconds } = Temporal.Instant.from(String(value))
    return epochMilliseconds > 0 ? epochMilliseconds : undefined
  } catch {
    return null
  }
}
