// Reads and writes DHT values, such as IPNS records, with a separate request to each server. libp2p's own read fails if
// it cannot update a server that has an outdated value, and its own write does not say how many servers stored the
// value. As a server, this peer validates values and rejects an IPNS record that is older than the stored, unexpired
// one, which libp2p would overwrite.
import { Key } from 'interface-datastore'
import { base32 } from 'multiformats/bases/base32'
import { type Abortable, withDeadline } from '../../../base/abort.ts'
import { sameBytes } from '../../../base/bytes.ts'
import type { Clock } from '../../../base/clock.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { ByteReader } from '../../../base/frames.ts'
import type { Log } from '../../../base/log.ts'
import { ipnsPeerOf } from '../../../core/ipns-name.ts'
import { compareIpnsRecords, type IpnsRecord, verifyIpnsRecord } from '../../../core/ipns-record.ts'
import type { PeerInfo } from '../../../core/peer.ts'
import type { Network, Signer } from '../../../core/ports.ts'
import { NetError } from '../errors.ts'
import type { TableDatastore } from '../libp2p/datastore.ts'
import { networkLimits, networkTimes } from '../limits.ts'
import { getValueMessage, putValueMessage, valueIn, valueOfRecord, valueRecord } from './messages.ts'

export interface DhtValuesDeps {
  network: Pick<Network, 'open'>
  datastore: TableDatastore
  signer: Signer
  clock: Clock
  log: Log
}

/** One DHT's protocol name, and the datastore prefix under which this peer stores its values. */
export interface ValueNetwork {
  protocol: string
  prefix: string
}

interface Entry {
  key: Uint8Array
  value: Uint8Array
}

/** Sends a value to a server. True if the server accepted it in at least one of the DHTs. */
export async function sendValue(
  deps: DhtValuesDeps,
  server: PeerInfo,
  networks: ValueNetwork[],
  { key, value }: Entry,
  options: Abortable,
): Promise<boolean> {
  const record = valueRecord(key, value, deps.clock.nowMs())
  const requests = networks.map(({ protocol }) => ask(deps, server, protocol, putValueMessage(key, record), options))

  const answers = await Promise.all(requests)
  return answers.some((answer) => answer !== undefined)
}

/** Like `sendValue`, in the DHTs in which the server answers that it has no newer record. Some would overwrite one. */
export async function sendUnlessOutdated(
  deps: DhtValuesDeps,
  server: PeerInfo,
  networks: ValueNetwork[],
  entry: Entry,
  options: Abortable,
): Promise<boolean> {
  const withoutNewer: ValueNetwork[] = []
  for (const { network, value } of await requestValue(deps, server, networks, entry.key, options)) {
    if (!(await supersedes(deps, value, entry))) withoutNewer.push(network)
  }

  return await sendValue(deps, server, withoutNewer, entry, options)
}

/** Whether `stored` is a valid IPNS record that is newer than the entry's. */
export async function supersedes(
  { signer, clock }: Pick<DhtValuesDeps, 'signer' | 'clock'>,
  stored: Uint8Array | undefined,
  { key, value }: Entry,
): Promise<boolean> {
  const publisher = ipnsPeerOf(key)
  if (!publisher || !stored || sameBytes(stored, value)) return false

  const verify = (bytes: Uint8Array) => verifyIpnsRecord(bytes, publisher, { signer, nowMs: clock.nowMs() })
  const record = await verify(value)
  return await isNewer(verify(stored), record)
}

/** What a server has answered in one DHT. `value` is undefined if it has none that can be read. */
export interface ValueAnswer {
  server: PeerInfo
  network: ValueNetwork
  value: Uint8Array | undefined
}

/** Asks a server for a key's value. Returns one answer for each network in which it responds. */
export async function requestValue(
  deps: DhtValuesDeps,
  server: PeerInfo,
  networks: ValueNetwork[],
  key: Uint8Array,
  options: Abortable,
): Promise<ValueAnswer[]> {
  const requests = networks.map(async (network): Promise<ValueAnswer[]> => {
    const answer = await ask(deps, server, network.protocol, getValueMessage(key), options)
    return answer ? [{ server, network, value: readableValueIn(answer) }] : []
  })

  const answers = await Promise.all(requests)
  return answers.flat()
}

/** One server's malformed answer must not cost those of the others. */
function readableValueIn(answer: Uint8Array): Uint8Array | undefined {
  try {
    return valueIn(answer)
  } catch {
    return undefined
  }
}

/**
 * Sends the newest valid IPNS record among `values` to the servers that have answered with another one or with none, as
 * the specification asks of a resolver.
 */
export async function updateServers(
  deps: DhtValuesDeps,
  key: Uint8Array,
  { values, answers }: { values: Uint8Array[]; answers: ValueAnswer[] },
): Promise<void> {
  const { signer, clock } = deps
  const publisher = ipnsPeerOf(key)
  const distinct = values.filter((value, at) => values.findIndex((other) => sameBytes(other, value)) === at)
  const isAgreed = distinct.length === 1 && answers.every(({ value }) => value !== undefined)
  if (!publisher || isAgreed) return

  const verifying = distinct.map((bytes) => verifyIpnsRecord(bytes, publisher, { signer, nowMs: clock.nowMs() }))
  const verified = await Promise.allSettled(verifying)
  const records = verified.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []))
  const [newest] = records.sort(compareIpnsRecords)
  if (!newest) return

  const outdated = answers.filter(({ value }) => !value || !sameBytes(value, newest.bytes))
  const update = { key, value: newest.bytes }
  await Promise.all(outdated.map(({ server, network }) => sendValue(deps, server, [network], update, {})))
}

/** Sends one request. Returns undefined if there is no response, which is also how a server rejects a value. */
async function ask(
  { network, clock, log }: DhtValuesDeps,
  server: PeerInfo,
  protocol: string,
  message: Uint8Array,
  options: Abortable,
): Promise<Uint8Array | undefined> {
  const question = async (signal: AbortSignal) => {
    const channel = await network.open(server, [protocol], { signal })
    try {
      await channel.write([message], { signal })

      const answers = new ByteReader((readOptions) => channel.read(readOptions))
      const answer = await answers.frame(networkLimits.dhtMessageBytesMax, { signal })

      await channel.close({ signal })
      return answer
    } catch (error) {
      channel.abort(error as Error)
      throw error
    }
  }

  try {
    return await withDeadline(clock, networkTimes.dhtValueMs, `asking ${server.peer}`, question, options)
  } catch (error) {
    options.signal?.throwIfAborted()
    log.debug(`${server.peer} gave no answer in the DHT: ${sentenceOf(error)}`)
    return undefined
  }
}

/** Reads a DHT value from the local datastore. */
export async function storedValue(
  datastore: TableDatastore,
  prefix: string,
  key: Uint8Array,
): Promise<Uint8Array | undefined> {
  try {
    return valueOfRecord(await datastore.get(datastoreKey(prefix, key)))
  } catch {
    return undefined
  }
}

/** Stores a value that this peer publishes in the local datastore, as a DHT server would. */
export async function storeValue(
  { datastore, clock }: DhtValuesDeps,
  prefix: string,
  { key, value }: Entry,
): Promise<void> {
  await datastore.put(datastoreKey(prefix, key), valueRecord(key, value, clock.nowMs()))
}

/** Validates values under `/ipns/`: rejects if a record is invalid, or older than the stored one. */
export function ipnsValidator(
  { datastore, signer, clock }: { datastore: TableDatastore; signer: Signer; clock: Clock },
  prefix: string,
): (key: Uint8Array, value: Uint8Array) => Promise<void> {
  return async (key, value) => {
    const publisher = ipnsPeerOf(key)
    if (!publisher)
      throw new NetError('VALUE_REFUSED', 'the IPNS record was refused: its name is not an Ed25519 public key')

    const verify = (bytes: Uint8Array) => verifyIpnsRecord(bytes, publisher, { signer, nowMs: clock.nowMs() })
    const record = await verify(value)

    const storedBytes = await storedValue(datastore, prefix, key)
    const isOutdated = storedBytes !== undefined && (await isNewer(verify(storedBytes), record))
    if (isOutdated) throw new NetError('VALUE_REFUSED', 'the IPNS record was refused: this peer keeps a newer record')
  }
}

/** Whether the first record is valid and newer than `other`. The comparison sorts newer records first. */
async function isNewer(verified: Promise<IpnsRecord>, other: IpnsRecord): Promise<boolean> {
  try {
    return compareIpnsRecords(await verified, other) < 0
  } catch (error) {
    // An expired record may be replaced.
    if (codeOf(error)?.startsWith('IPNS_')) return false
    throw error
  }
}

function datastoreKey(prefix: string, key: Uint8Array): Key {
  return new Key(`${prefix}/record/${base32.baseEncode(key)}`, false)
}
