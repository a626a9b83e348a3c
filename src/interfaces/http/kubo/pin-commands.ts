// The pin commands of Kubo's RPC. They operate on the cluster's pins, which are all recursive.
import { CID } from 'multiformats/cid'
import { NodeError } from '../../../peer/home/errors.ts'
import { allPins, pinAt, pinPath, unpin, unpinReplaced } from '../../../peer/kubo/writes.ts'
import { type Call, type Command, several } from './command.ts'
import { insteadOfDirectPins } from './left-out.ts'

export const pinCommands: Record<string, Command> = {
  'pin/add': { writes: true, args: [1, several], options: 'recursive|r name|n progress stream', many: addPins },
  'pin/rm': { writes: true, args: [1, several], options: 'recursive|r', one: removePins },
  'pin/update': { writes: true, args: [2, 2], options: 'unpin', one: updatePin },
  'pin/ls': {
    args: [0, several],
    // kubo-rpc-client repeats the arguments as `paths`.
    options: 'type|t stream|s names name|n quiet|q paths',
    many: listPins,
  },
  'pin/verify': { options: 'verbose quiet|q', many: verifyPins },
}

async function* addPins(call: Call): AsyncGenerator<object> {
  call.options.onlyFlag('recursive', true, insteadOfDirectPins)

  const pins: string[] = []
  for (const path of call.args) {
    const cid = await pinPath(call, path, { label: call.options.text('name') })
    pins.push(call.options.cidText(cid))
  }

  yield { Pins: pins }
}

async function removePins(call: Call): Promise<object> {
  call.options.onlyFlag('recursive', true, insteadOfDirectPins)

  const pins = []
  for (const path of call.args) pins.push(await needPin(call, path, 'not pinned or pinned indirectly', { ends: true }))

  // One pin can stand for both the CIDv0 and the CIDv1 of its content. Remove each CID only once, or the second
  // removal would take the other version too.
  const distinct = new Map(pins.map(({ cid }) => [cid.toString(), cid]))
  for (const cid of distinct.values()) await unpin(call, cid)

  return { Pins: pins.map(({ cid }) => call.options.cidText(cid)) }
}

async function updatePin(call: Call): Promise<object> {
  const unpins = call.options.flag('unpin') ?? true
  const from = await needPin(call, call.args[0]!, "'from' cid was not recursively pinned already", { ends: unpins })
  const to = await pinPath(call, call.args[1]!, { defaultLabel: from.label })

  if (unpins && (await areTwoPins(call, from.cid, to))) await unpinReplaced(call, from.cid, to)
  return { Pins: [from.cid, to].map((cid) => call.options.cidText(cid)) }
}

/** Yields one result per pin with the option `stream`, and otherwise a single result with all pins. */
async function* listPins(call: Call): AsyncGenerator<object> {
  const { options } = call
  const wantedText = options.text('name') ?? ''
  const isStream = options.flag('stream')
  const showsNames = options.flag('names') || wantedText !== ''

  const keys: Record<string, object> = {}
  for await (const { cid, label = '' } of listedPins(call)) {
    if (!label.includes(wantedText)) continue

    const name = showsNames ? label : ''
    const text = options.cidText(cid)
    if (isStream) yield { Cid: text, Type: 'recursive', ...(name && { Name: name }) }
    else keys[text] = { Type: 'recursive', Name: name }
  }

  if (!isStream) yield { Keys: keys }
}

async function* verifyPins({ deps, options, signal }: Call): AsyncGenerator<object> {
  const isVerbose = options.flag('verbose')
  for await (const { cid, ref, held, why = 'no complete copy is proven' } of deps.peer.pinList({ signal })) {
    // Kubo knows no unfinished pins.
    if (ref !== undefined) continue

    const text = options.cidText(CID.parse(cid))
    if (held === 0) yield { Cid: text, Ok: false, BadNodes: [{ Cid: text, Err: why }] }
    else if (isVerbose) yield { Cid: text, Ok: true }
  }
}

/** The pins that the arguments name, or all pins if there are no arguments. No pin has the type `direct`. */
async function* listedPins(call: Call): AsyncGenerator<{ cid: CID; label?: string | undefined }> {
  const isDirect = call.options.only('type', 'all', 'recursive', 'direct') === 'direct'
  for (const path of call.args) {
    if (isDirect) throw new NodeError('NOT_PINNED', `path '${path}' is not pinned`)
    yield await needPin(call, path, `path '${path}' is not pinned`)
  }
  if (call.args.length > 0 || isDirect) return

  for await (const { cid, alsoAs, label } of allPins(call)) {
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
  options: { ends?: boolean } = {},
): Promise<NonNullable<Awaited<ReturnType<typeof pinAt>>>> {
  const pin = await pinAt(call, path, options)
  if (!pin) throw new NodeError('NOT_PINNED', message)
  return pin
}
