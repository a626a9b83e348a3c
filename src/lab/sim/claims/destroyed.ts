// In a lean folder, an edit destroys the previous content if it has not been replicated yet. That version stays listed,
// and a restore reports it as missing, but this does not disprove a peer's assurance that the loss of a machine would
// be survived. This module finds such versions by inspecting the stores, independently of the code under test.
import { Breaks } from '../../../base/breaks.ts'
import { Block, codecs } from '../../../core/block.ts'
import { keptIn } from '../../../folders/map/contents.ts'
import { type Peer, programOf } from '../peer/program.ts'
import { type ClaimsWorkload, folder } from './workload.ts'

const onlyVersions =
  /^the restore is incomplete: \w+: \d+ earlier versions? could not be recovered(; no answer|\. Restored)/

/**
 * The CIDs of the file contents that were written to a lean folder and are in no machine's store now. Empty unless
 * every store can be inspected.
 */
export function destroyedTexts({ stage, leanTexts }: ClaimsWorkload, claimant: Peer): Set<string> {
  const programs = stage.cluster.running().map(programOf)
  const open = programOf(claimant).folderOf(folder)
  if (!open || programs.length < stage.cluster.peers.length) return new Set()

  const keys = programOf(claimant).components.keys.held(open.options.id)
  const isStored = ({ cid, bytes }: Block): boolean => {
    const names = [cid, ...keys.map(({ key }) => key.nameOf(bytes, cid.multihash.digest).cid)]
    return programs.some(
      (program) => program.folderOf(folder)?.store.has(cid) || names.some((name) => program.store.has(name)),
    )
  }

  const blocks = leanTexts.map((text) => Block.of(codecs.raw, Buffer.from(text)))
  return new Set(blocks.filter((block) => !isStored(block)).map(({ cid }) => `${cid}`))
}

/** True if earlier versions are all that a failed restore lacks, and each missing one is in `destroyed`. */
export async function lacksOnlyDestroyed(
  peer: Peer,
  failure: string,
  destroyed: ReadonlySet<string>,
): Promise<boolean> {
  const open = programOf(peer).folderOf(folder)
  if (!open || !onlyVersions.test(failure)) return false

  const { nodes, state } = open.state
  for await (const { cid, isCurrent } of keptIn(nodes, state, new Breaks(peer.run!.clock), {})) {
    if (open.store.has(cid)) continue
    if (isCurrent || !destroyed.has(`${cid}`)) return false
  }
  return true
}
