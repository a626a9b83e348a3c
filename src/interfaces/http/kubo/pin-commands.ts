// The pin commands of Kubo's RPC. They operate on the cluster's pins, which are all recursive.
import type { CID } from 'multiformats/cid'
import { NodeError } from '../../../peer/home/errors.ts'
import { pinAt, pinPath, unpin } from '../../../peer/kubo/writes.ts'
import { type Call, type Command, several } from './command.ts'

export const pinCommands: Record<string, Command> = {
  'pin/add': {
    writes: true,
    args: [1, several],
    options: 'recursive|r name|n progress stream',
    async *many(call) {
      call.options.onlyFlag('recursive', true)

      const pins: string[] = []
      for (const path of call.args) {
        const cid = await pinPath(call, path, call.options.text('name'))
        pins.push(cid.toString())
      }

      yield { Pins: pins }
    },
  },
  'pin/rm': {
    writes: true,
    args: [1, several],
    options: 'recursive|r',
    async one(call) {
      call.options.onlyFlag('recursive', true)

      const pins = []
      for (const path of call.args) pins.push(await needPin(call, path, 'not pinned or pinned indirectly'))

      // Remove each CID once. A second removal would take the pin of the same content under its other CID version.
      const distinct = new Map(pins.map(({ cid }) => [cid.toString(), cid]))
      for (const cid of distinct.values()) await unpin(call, cid)

      return { Pins: pins.map(({ cid }) => cid.toString()) }
    },
  },
  'pin/update': {
    writes: true,
    args: [2, 2],
    options: 'unpin',
    async one(call) {
      const unpins = call.options.flag('unpin') ?? true
      const from = await needPin(call, call.args[0]!, "'from' cid was not recursively pinned already")
      const to = await pinPath(call, call.args[1]!, from.label)

      if (unpins && (await areTwoPins(call, from.cid, to))) await unpin(call, from.cid)
      return { Pins: [from.cid.toString(), to.toString()] }
    },
  },
  'pin/ls': {
    args: [0, several],
    // kubo-rpc-client repeats the arguments as `paths`.
    options: 'type|t stream|s names name|n quiet|q paths',
    async *many(call) {
      const { options } = call
      const wantedText = options.text('name') ?? ''
      const isStream = options.flag('stream')
      const showsNames = options.flag('names') || wantedText !== ''

      const keys: Record<string, object> = {}
      for await (const { cid, label = '' } of listedPins(call)) {
        if (!label.includes(wantedText)) continue

        const name = showsNames ? label : ''
        if (isStream) yield { Cid: `${cid}`, Type: 'recursive', ...(name && { Name: name }) }
        else keys[`${cid}`] = { Type: 'recursive', Name: name }
      }

      if (!isStream) yield { Keys: keys }
    },
  },
  'pin/verify': {
    options: 'verbose quiet|q',
    async *many({ deps, options, signal }) {
      const isVerbose = options.flag('verbose')
      for await (const { cid, held, why = 'no complete copy is proven' } of deps.peer.pinList({ signal })) {
        if (held === 0) yield { Cid: cid, Ok: false, BadNodes: [{ Cid: cid, Err: why }] }
        else if (isVerbose) yield { Cid: cid, Ok: true }
      }
    },
  },
}

async function* listedPins(call: Call): AsyncGenerator<{ cid: unknown; label?: string | undefined }> {
  const isDirect = call.options.only('type', 'all', 'recursive', 'direct') === 'direct'
  for (const path of call.args) {
    if (isDirect) throw new NodeError('NOT_PINNED', `path '${path}' is not pinned`)
    yield await needPin(call, path, `path '${path}' is not pinned`)
  }
  if (call.args.length > 0 || isDirect) return

  for await (const { cid, alsoAs, label } of call.deps.peer.pinList({ signal: call.signal })) {
    yield { cid, label }
    if (alsoAs) yield { cid: alsoAs, label }
  }
}

/** False if unpinning `from` would unpin `to`. */
async function areTwoPins(call: Call, from: CID, to: CID): Promise<boolean> {
  if (!from.toV1().equals(to.toV1())) return true
  if (from.version === to.version) return false

  return (await pinAt(call, to.toString()))?.hasBothVersions === true
}

/** Returns the pin at `path`, or throws NOT_PINNED. `message` must be Kubo's own, because clients match on it. */
async function needPin(
  call: Call,
  path: string,
  message: string,
): Promise<NonNullable<Awaited<ReturnType<typeof pinAt>>>> {
  const pin = await pinAt(call, path)
  if (!pin) throw new NodeError('NOT_PINNED', message)
  return pin
}
