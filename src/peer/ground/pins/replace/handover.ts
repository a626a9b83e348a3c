// The jobs that end pins belong to the machine that made them. Before it leaves, it finishes them or hands them over.
import type { Abortable } from '../../../../base/abort.ts'
import type { Online } from '../../../node/online.ts'
import { type InheritRelease, releaseHeirs } from '../../../node/release-handover.ts'
import { nameWriteRows, replacementRows } from './jobs.ts'
import type { NamedPins } from './named-pins.ts'
import type { PinReplacements } from './replacements.ts'

export interface PendingReleases {
  replacements: Pick<PinReplacements, 'pending'>
  namedPins: Pick<NamedPins, 'pending'>
}

export function releaseInheritor({ replacements, namedPins }: PendingReleases): InheritRelease {
  return async ({ kind, row }, { isFromAdmin }) => {
    // Only admins take deploy keys, and a job with one ends a publication.
    const limited = <Job extends { isByKey: boolean }>(job: Job): Job =>
      isFromAdmin ? job : { ...job, isByKey: true, deployKey: undefined }

    if (kind === 'replacement') await replacements.pending.postpone(limited(replacementRows.decode(row)))
    else await namedPins.pending.postpone(limited(nameWriteRows.decode(row)))
  }
}

/** Returns the CIDs that stay pinned because no member has taken their job. */
export async function handOverReleases(
  { replacements, namedPins }: PendingReleases,
  { components, releaseHandovers }: Online,
  options: Abortable,
): Promise<string[]> {
  const offer = releaseHeirs(components, releaseHandovers, options)

  const replaced = await replacements.pending.finishOrOffer((row) => offer({ kind: 'replacement', row }), options)
  const written = await namedPins.pending.finishOrOffer((row) => offer({ kind: 'nameWrite', row }), options)
  return [...new Set([...replaced.map(({ old }) => old), ...written.flatMap(({ previous }) => previous)])]
}
