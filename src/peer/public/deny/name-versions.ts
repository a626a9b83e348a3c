// An open peer serves the content of its names by CID too, and so applies later-versions.ts whenever one is set.
import { logged } from '../../../base/failures.ts'
import { Turns } from '../../../base/turns.ts'
import { namePrefix } from '../../../content/records/name-targets.ts'
import { parseCid } from '../../../core/cid.ts'
import { parseRef } from '../../../core/ref.ts'
import type { Operations } from '../../ground/in-flight.ts'
import type { Online } from '../../node/online.ts'
import { denyInVersion, type VersionDeps } from './later-versions.ts'

/** The returned function ends it. */
export function followNamesOf(deps: VersionDeps & { operations: Operations }, { components }: Online): () => void {
  const { isAlone, takedowns, records, names } = components
  if (!isAlone) return () => {}

  const turns = new Turns()
  const ending = new AbortController()
  let isDue = false

  const deniedSources = (): Set<string> => {
    const entries = [...takedowns.rules.entries.values(), ...takedowns.rules.ownEntries.values()]
    return new Set(entries.flatMap(({ entry }) => (entry.kind === 'place' ? [entry.source] : [])))
  }

  const update = async (signal: AbortSignal): Promise<void> => {
    isDue = false
    for (const name of deniedSources()) {
      const value = (await names.get(name, { signal })).value?.trim() ?? ''
      const isContent = parseCid(value.replace(/^\/ipfs\//, '').split('/', 1)[0])
      if (isContent) await denyInVersion(deps, { ref: name, source: { name } }, parseRef(value), signal)
    }
  }

  const updateSoon = (): void => {
    if (isDue || deniedSources().size === 0) return
    isDue = true

    const updating = turns.run(() => deps.operations.run({ signal: ending.signal }, update))
    updating.catch(logged(deps.log, 'apply takedowns to the new version of a name', ending.signal))
  }

  // A name may have been set just before a crash.
  updateSoon()
  const stopWatching = records.follow(namePrefix, updateSoon, [])

  return () => {
    stopWatching()
    ending.abort()
  }
}
