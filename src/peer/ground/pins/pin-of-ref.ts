// Finds the pin that a REF means to a command that ends or changes it. The author of an IPNS name can point it at any
// CID, and so at any of the user's pins. Such a name therefore means only the pin whose label shows that it has made it.
import type { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import type { Abortable } from '../../../base/abort.ts'
import { advise } from '../../../base/suggestions.ts'
import type { PeerId } from '../../../core/peer.ts'
import { NodeError } from '../../home/errors.ts'
import type { MatchedRef } from '../reading/refs.ts'
import { ipnsRefIn } from './pin-request.ts'
import type { PinningDeps } from './pinning-deps.ts'
import { pinsetOf } from './pinset.ts'

/** True for the name of this machine, or of a key that it or its cluster has. */
export async function isOwnIpnsName({ components }: PinningDeps, name: PeerId, options: Abortable): Promise<boolean> {
  return name === components?.members.self || (await components?.ipns.ownRecordOf(name, options)) !== undefined
}

interface Target {
  cid: CID
  ipnsNames: MatchedRef['ipnsNames']
}

/** `resolve` finds where a REF leads. Throws REQUEST_INVALID and NOT_PINNED. */
export async function pinMeantBy(
  pinning: PinningDeps,
  ref: string,
  { resolve, signal }: Abortable & { resolve(ref: string): Promise<Target> },
): Promise<CID> {
  const labeled = await pinLabeledWithName(pinning, ref, { signal })
  const target = await resolve(labeled?.toString() ?? ref)

  await requireMadeByRef(pinning, { ...target, ref }, { signal })
  return target.cid
}

/**
 * The pin that is labeled with this IPNS name of somebody else, wherever the name points now. Undefined if there is
 * none, and for any other REF. Throws REQUEST_INVALID if there are several.
 */
async function pinLabeledWithName(pinning: PinningDeps, ref: string, options: Abortable): Promise<CID | undefined> {
  const wanted = ipnsRefIn(ref)
  if (!wanted || !pinning.components || (await isOwnIpnsName(pinning, wanted.peer, options))) return undefined

  const isMatch = (label: string): boolean => {
    const labeled = ipnsRefIn(label)
    return labeled?.peer === wanted.peer && labeled.path.join('/') === wanted.path.join('/')
  }
  const pins = await pinsLabeled(pinning, isMatch, options)
  if (pins.length <= 1) return pins[0]

  throw new NodeError('REQUEST_INVALID', `'${ref}' has made ${pins.length} pins; choose by CID: ${pins.join(', ')}`)
}

/**
 * For a REF that has led to `cid`, and is no pin's label. It must not have passed somebody else's IPNS name.
 * Throws REQUEST_INVALID and NOT_PINNED.
 */
async function requireMadeByRef(
  pinning: PinningDeps,
  { ref, cid, ipnsNames = [] }: Target & { ref: string },
  options: Abortable,
): Promise<void> {
  const areOwn = await Promise.all(ipnsNames.map(({ name }) => isOwnIpnsName(pinning, name, options)))
  if (areOwn.every(Boolean)) return

  await pinsetOf(pinning).status(cid, options)
  throw new NodeError(
    'REQUEST_INVALID',
    advise`'${ref}' points where its author chooses, now to a pin that you may have made in another way; '${commands.pinLs()}' shows the pins, and that one has the CID ${cid}`,
  )
}

async function pinsLabeled(
  pinning: PinningDeps,
  isMatch: (label: string) => boolean,
  options: Abortable,
): Promise<CID[]> {
  const cids: CID[] = []
  for await (const { cid, label } of pinsetOf(pinning).listBriefly(options))
    if (label !== undefined && isMatch(label)) cids.push(cid)
  return cids
}
