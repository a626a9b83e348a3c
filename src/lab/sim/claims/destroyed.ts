// A lean folder keeps content only as files, without a second copy in the store. There, an edit destroys the previous
// content if it has not been replicated yet. That version stays listed, and a restore reports it as missing, but this
// does not disprove a peer's assurance that the loss of a machine would be survived. This module finds such versions by
// inspecting the stores, independently of the code under test.
import { Breaks } from '../../../base/breaks.ts'
import { Block, codecs } from '../../../core/block.ts'
import { keptIn } from '../../../folders/map/contents.ts'
import { type Peer, programOf } from '../peer/program.ts'
import { type ClaimsWorkload, folder } from './workload.ts'

/** Matches the error of a restore that lacks earlier versions, but no current file. */
const lacksOnlyVersionsPattern =
  /^the restore is incomplete: \w+: \d+ earlier versions? could not be recovered(; no answer|\. Restored)/

/**
 * The CIDs of the file contents that were written to a lean folder and are in no machine's store now. Empty unless
 * every store can be inspected.
 */
export function destroyedTexts({ stage, leanTexts }: ClaimsWorkload, claimant: Peer): Set<string> {
  const programs = stage.cluster.running().map(programOf)
  const openFolder = programOf(claimant).folderOf(folder)
  if (!openFolder || programs.length < stage.cluster.peers.length) return new Set()

  const keys = programOf(claimant).components.keys.held(openFolder.options.id)
  const isStored = ({ cid, bytes }: Block): boolean => {
    const plainAndEncryptedCids = [cid, ...keys.map(({ key }) => key.nameOf(bytes, cid.multihash.digest).cid)]
    return programs.some(
      (program) =>
        program.folderOf(folder)?.store.has(cid) || plainAndEncryptedCids.some((name) => program.store.has(name)),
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
  const openFolder = programOf(peer).folderOf(folder)
  if (!openFolder || !lacksOnlyVersionsPattern.test(failure)) return false

  const { nodes, state } = openFolder.state
  for await (const { cid, isCurrent } of keptIn(nodes, state, new Breaks(peer.run!.clock), {})) {
    if (openFolder.store.has(cid)) continue
    if (isCurrent || !destroyed.has(`${cid}`)) return false
  }
  return true
}
