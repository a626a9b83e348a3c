// Compares the verdict of `status` with the disks of a settled cluster. The verdict may be "safe" only if all current
// files and pins would survive the loss of any one machine, or have the single copy that was requested. It must be
// "safe" if all content has its copies, including one in a second zone. ../rights/ending.ts checks its private folder
// likewise.
//
// The `World` has the run's parameters (`shape`), the checker's view of members and their disks (`ledger`), and one
// field for each workload, such as `pool`, `versions` or `conversion`. A workload that the run lacks is undefined.
import type { Judged } from '../judged.ts'
import { contentsOf, zoneCountOf } from './content-copies.ts'
import { copiesClaimOf } from './copies-claim.ts'
import { isLean } from './machines.ts'
import { type Peer, programOf } from './program.ts'
import { checkWaitEnds } from './waiting.ts'
import type { World } from './world.ts'

export async function checkVerdicts(world: World, judged: Judged): Promise<void> {
  const { ledger, shape } = world
  // Skip runs that expel members. An expelled member's folders have stopped, and its verdict is about its role instead
  // of copies.
  if (shape.rights?.expels) return

  const contentsByMember = await Promise.all(ledger.members().map((peer) => contentsOf(world, peer)))
  const isReplicated = contentsByMember.flat().every(({ all, wanted, isInOneZone }) => all >= wanted && !isInOneZone)

  // In a tight run, most members have little room, so a safe verdict is not required.
  const mustBeSafe = isReplicated && !lacksZone(world) && !shape.isTight

  const check = async (peer: Peer, at: number): Promise<void> => {
    const { isSafe, message } = copiesClaimOf(await programOf(peer).peer.status())
    const contents = contentsByMember[at]!
    const exposedContent = contents.find(({ current, wanted }) => current < Math.min(2, wanted))
    const reportSentence = `${peer.name} reports '${message}'`
    if (isSafe) {
      const sentence = `${reportSentence}, but ${exposedContent?.name} has ${exposedContent?.current} copies`
      judged.check('what status calls safe is safe', !exposedContent, sentence)
    }

    if (!mustBeSafe) return
    judged.check('status calls safe what is safe', isSafe, reportSentence)
    await checkWaitEnds(world, peer, judged)
  }
  await Promise.all(ledger.members().map(check))
}

/**
 * In the `rights` workload, lean machines (which keep a folder only as files) hold no copy of the private folder. True
 * if the other members and the storage machines are all in one zone, although the cluster has several.
 */
function lacksZone({ ledger, rights, storage }: World): boolean {
  const members = ledger.members()
  const storingMembers = rights ? members.filter(({ name }) => !isLean(rights.machines.get(name).role)) : members
  const neededZoneCount = Math.min(2, zoneCountOf(members))
  const storageMachines = storage.keys()
  return zoneCountOf([...storingMembers, ...storageMachines]) < neededZoneCount
}
