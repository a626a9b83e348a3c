// Moves the folder of the claims workload to the trash, so that a test of a claim (loss.ts) also covers restoring it
// from there.
import type { Peer } from '../peer/program.ts'
import type { World } from '../peer/world.ts'
import { type ClaimsWorkload, folder } from './workload.ts'

/**
 * Moves the folder to the trash. Returns false if that fails, for example because of a lock. Only a recovery kit can
 * restore from the trash, so this returns false at once if the last printed key is not a kit.
 */
export async function moveToTrash({ cluster, users }: World, claims: ClaimsWorkload, peer: Peer): Promise<boolean> {
  if (claims.papers.at(-1)?.kind !== 'kit') return false

  const removing = users.call(peer, 'removes the folder', ({ folders }, options) =>
    folders.remove(folder.name, { ...options, yes: true }),
  )
  const isRemoved = await cluster.time.until(removing, 600_000)

  await cluster.time.run(3_000)
  claims.used.add('trash')
  return isRemoved
}

export async function trashAndRestore({ cluster, users }: World, claims: ClaimsWorkload, peer: Peer): Promise<void> {
  const roundTrip = users.run(peer, 'removes the folder and restores it from the trash', async ({ peer: local }) => {
    claims.used.add('trash')
    await local.folders.remove(folder.name, { yes: true })
    await local.pinRestore(folder.name)
  })
  await cluster.time.until(roundTrip, 600_000)
}
