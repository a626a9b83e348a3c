// Reads the file that `ipfs-cluster-service state export` writes: a JSON object for each pin, one on each line.
import { createReadStream } from 'node:fs'
import { createInterface } from 'node:readline'
import type { Abortable } from '../../../base/abort.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { parseCid } from '../../../core/cid.ts'
import { NodeError } from '../../home/errors.ts'
import { importLimits } from './limits.ts'

export interface ClusterPin {
  cid: string
  label: string | undefined
  /** Undefined if the pin does not say. */
  copies: number | 'everywhere' | undefined
  expiresMs: number | undefined
}

/** Throws REQUEST_INVALID for the whole file if one line is wrong, since its pin would go unreported. */
export async function readClusterState(path: string, { signal }: Abortable): Promise<ClusterPin[]> {
  const input = createReadStream(path, { signal })
  const pins: ClusterPin[] = []
  let lineNumber = 0

  try {
    for await (const line of createInterface({ input })) {
      lineNumber++
      // `trim` also removes a byte order mark.
      if (line.trim() === '') continue

      const pin = clusterPinIn(line.trim())
      if (!pin) throw new Error(`line ${lineNumber} is not a pin`)
      if (pins.push(pin) > importLimits.pinsMax) throw new Error(`it has more than ${importLimits.pinsMax} pins`)
    }

    // An export that fails leaves an empty file.
    if (pins.length === 0) throw new Error('it has no pins')
  } catch (error) {
    signal?.throwIfAborted()
    const why = `${path} is not what 'ipfs-cluster-service state export' writes: ${sentenceOf(error)}`
    throw new NodeError('REQUEST_INVALID', why, { cause: error })
  } finally {
    input.destroy()
  }

  return pins
}

/** Undefined if the line is malformed. Pure. */
export function clusterPinIn(line: string): ClusterPin | undefined {
  const fields = objectIn(line)

  // Releases before 1.0 wrote a CID as a DAG-JSON link.
  const given = typeof fields.cid === 'string' ? fields.cid : Object(fields.cid)['/']
  const cid = typeof given === 'string' ? parseCid(given) : undefined
  if (!cid) return undefined

  // A pin that never expires has the year 1.
  const expiresMs = fields.expire_at === undefined ? 0 : Date.parse(String(fields.expire_at))
  if (Number.isNaN(expiresMs)) return undefined

  return {
    cid: cid.toString(),
    label: typeof fields.name === 'string' && fields.name !== '' ? fields.name : undefined,
    // IPFS Cluster makes the larger number of copies, and repairs only below the smaller one.
    copies: copiesIn(fields.replication_factor_max) ?? copiesIn(fields.replication_factor_min),
    expiresMs: expiresMs > 0 ? expiresMs : undefined,
  }
}

function objectIn(line: string): Record<string, unknown> {
  try {
    return Object(JSON.parse(line))
  } catch {
    return {}
  }
}

function copiesIn(factor: unknown): ClusterPin['copies'] {
  if (factor === -1) return 'everywhere'
  return typeof factor === 'number' && Number.isInteger(factor) && factor > 0 ? factor : undefined
}
