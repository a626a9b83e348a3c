// Reads the ignore rules of a mounted folder. It remembers the ignore files as last read, so that they need not be
// fetched again while the machines that store them are offline.
import type { CID } from 'multiformats/cid'
import { withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { rulesInForce } from '../../folders/ignore/in-force.ts'
import { placedRules } from '../../folders/ignore/nested.ts'
import { allSystemFiles } from '../../folders/ignore/system-files.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import type { StateLookup } from '../../folders/state/lookup.ts'
import type { SharedRuleFile } from '../../folders/types.ts'
import { mountLimits } from '../fuse/limits.ts'
import type { PeerCalls } from '../fuse/protocol.ts'

type Rules = Awaited<ReturnType<PeerCalls['rules']>>

export class MountRules {
  readonly #clock: Clock
  #lastRead: { cid: CID; content: Uint8Array }[] = []

  constructor(clock: Clock) {
    this.#clock = clock
  }

  async read(folder: OpenFolder, lookup: StateLookup, signal: AbortSignal): Promise<Rules> {
    const saved = (cid: CID): Uint8Array | undefined => this.#lastRead.find((file) => file.cid.equals(cid))?.content
    const read = (signal: AbortSignal): Promise<SharedRuleFile[]> => lookup.ruleFiles({ signal, saved })
    const files = await withDeadline(this.#clock, mountLimits.rulesMs, 'fetching the ignore rules', read, { signal })

    this.#lastRead = []
    for (const { cid, content } of files) {
      if (!(content instanceof Error)) this.#lastRead.push({ cid, content })
    }

    return ignoreRulesOf(folder, files)
  }
}

/** The rules of the folder's ignore files. If the folder shares system files, a last rule says so. */
function ignoreRulesOf(folder: OpenFolder, files: readonly SharedRuleFile[]): Rules {
  const rules = files.flatMap((shared) =>
    rulesInForce({ path: shared.name, local: undefined, synced: undefined, shared }).map((text) =>
      placedRules(shared.name, text),
    ),
  )
  return folder.options.skipsSystemFiles ? rules : [...rules, allSystemFiles]
}
