// An open peer serves the content of its names by CID too, and so applies later-versions.ts whenever one is set.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { logged } from '../../../base/failures.ts'
import { Turns } from '../../../base/turns.ts'
import { namePrefix, targetOf } from '../../../content/records/name-targets.ts'
import { isName } from '../../../content/records/names.ts'
import { parseRef } from '../../../core/ref.ts'
import type { Operations } from '../../ground/in-flight.ts'
import type { Online } from '../../node/online.ts'
import { denyInVersion, type VersionDeps } from './later-versions.ts'

type NamesDeps = VersionDeps & { operations: Operations }

function deniedSources({ takedowns: { rules } }: Online['components']): Set<string> {
  const entries = [...rules.entries.values(), ...rules.ownEntries.values()]
  return new Set(entries.flatMap(({ entry }) => (entry.kind === 'place' && isName(entry.source) ? [entry.source] : [])))
}

/** For a CID that is published in a cluster, and may be the present value of a name. */
export async function denyInNamesAt(deps: VersionDeps, root: CID, signal: AbortSignal): Promise<void> {
  const { components } = deps.needOnline()
  await components.takedowns.ready({ signal })

  for (const name of deniedSources(components)) {
    const { value } = await components.names.get(name, { signal })
    if (value === null || !targetOf(value)?.equals(root.toV1())) continue

    await denyInVersion(deps, { ref: name, source: { name } }, parseRef(value.trim()), signal)
  }
}

/** For the present or next value of a name or label. */
export async function denyInNamed(deps: NamesDeps, name: string, value: string, options: Abortable): Promise<void> {
  const { isAlone, takedowns } = deps.needOnline().components
  if (!isAlone || takedowns.rules.isEmpty || !targetOf(value)) return

  const given = { ref: name, source: { name } }
  await deps.operations.run(options, (signal) => denyInVersion(deps, given, parseRef(value.trim()), signal))
}

/** For the writes that make no pin. The returned function ends it. */
export function followNamesOf(deps: NamesDeps, { components }: Online): () => void {
  const { isAlone, records, names } = components
  if (!isAlone) return () => {}

  const turns = new Turns()
  const ending = new AbortController()
  let isDue = false

  const update = async (signal: AbortSignal): Promise<void> => {
    isDue = false
    for (const name of deniedSources(components)) {
      const { value } = await names.get(name, { signal })
      await denyInNamed(deps, name, value ?? '', { signal })
    }
  }

  const updateSoon = (): void => {
    if (isDue || deniedSources(components).size === 0) return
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
