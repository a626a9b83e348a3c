// The addresses that a link's owner told its follower at the last visit. With them, a follow outlives the addresses in
// its ticket. They are only hints, so they have a file of their own, which needs no lock and may be lost.
import { join } from 'node:path'
import type { Abortable } from '../../../../base/abort.ts'
import { logged, useFallback } from '../../../../base/failures.ts'
import { readSmall } from '../../../../content/files/system/disk.ts'
import { writeWhole } from '../../../../content/files/write/temporary.ts'
import { isRendezvous } from '../../../../core/rendezvous.ts'
import { message } from '../../../../core/shapes.ts'
import { isAddress } from '../../../../network/p2p/addresses.ts'
import { readSettings } from '../../../home/config.ts'
import { NodeError } from '../../../home/errors.ts'
import type { GuestDeps, Visit } from '../guest/visit.ts'
import { guestLimits } from '../limits.ts'
import { toldAddresses } from '../messages.ts'

const lists = message(toldAddresses, { refuse: (what) => new NodeError('HOME_INVALID', `the addresses have ${what}`) })

/** Like `visit.look`, for the follow whose state is in `directory`. */
export async function lookAgain(
  deps: GuestDeps,
  directory: string,
  visit: Visit,
  options: Abortable,
): ReturnType<Visit['look']> {
  const path = join(directory, 'addresses')
  const stored = (await readSmall(path, guestLimits.requestBytesMax).then(lists.decode).catch(useFallback)) ?? []

  // The rendezvous involves third parties. So it comes last, and not at all if the user has turned it off.
  const { direct = [], rendezvous = [] } = Object.groupBy(stored.filter(isAddress), (address) =>
    isRendezvous(address) ? 'rendezvous' : 'direct',
  )
  const mayUseRendezvous = rendezvous.length > 0 && (await readSettings(deps.home)).rendezvous !== 'off'
  visit.prefer(mayUseRendezvous ? [...direct, ...rendezvous] : direct)

  const looked = await visit.look(options)
  const told = looked.shown.addresses
  if (told && told.join() !== stored.join())
    await writeWhole(deps, path, [lists.encode(told)]).catch(logged(deps.log, "store the addresses of a link's owner"))

  return looked
}
