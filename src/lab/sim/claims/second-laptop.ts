// Adds a second laptop to a household that is in use. It redeems a real invite at the first laptop's door (the listener
// for peers that lack the cluster secret), and gets a private folder only through that invite.
import { sentenceOf } from '../../../base/errors.ts'
import { decodeInvite, type RoleInvite } from '../../../network/p2p/secrets/invite.ts'
import { type Redeemed, redeemOver } from '../../../peer/node/access/redeem.ts'
import { redeemProtocol } from '../../../peer/node/access/role-invite-messages.ts'
import { type Peer, programOf } from '../peer/program.ts'
import type { World } from '../peer/world.ts'
import { simulatedSigner } from '../proofs.ts'
import { type ClaimsWorkload, folder } from './workload.ts'

export const inviteChecker = 'one invite gives a second laptop the folder'

export async function addSecondLaptop(world: World, claims: ClaimsWorkload): Promise<void> {
  const { cluster, faults, history, judged } = world
  faults.heal()
  await cluster.time.run(600_000, () => faults.areAllUp && claims.isIdle)

  const peer = cluster.add({ zone: claims.laptop.machine.zone })
  history.event(`${claims.laptop.name} invites ${peer.name} with all private folders`)
  const admission = await cluster.time.until(redeemInvite(claims, peer).catch(sentenceOf), 600_000)
  // After a failure, `admission` is the error message or undefined.
  if (typeof admission !== 'object') {
    faults.gone.add(peer)
    judged.check(inviteChecker, false, `the second laptop could not join: ${admission}`)
    return
  }

  claims.second = { peer, admission }
  faults.start(peer)
  const hasFolder = (): boolean => peer.run?.program?.folderOf(folder) !== undefined
  for (let seconds = 0; seconds < 120 && !hasFolder(); seconds++) {
    claims.observe(cluster.running())
    await cluster.time.run(1_000, hasFolder)
  }

  judged.check(inviteChecker, hasFolder(), `${peer.name} cannot open the folder`)
  claims.used.add('second laptop')
}

async function redeemInvite({ laptop, doors, stage }: ClaimsWorkload, { peer }: Peer): Promise<Redeemed | undefined> {
  const { line } = await programOf(laptop).peer.invite({ folders: 'all' })
  const channel = await doors.visitorOf(stage.random.bytes(32)).knock(laptop.machine.address, redeemProtocol, {})
  const { clock } = laptop.run!
  return await redeemOver(channel, decodeInvite(line) as RoleInvite, { clock, signer: simulatedSigner(peer) })
}
