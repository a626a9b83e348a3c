// Searches everything that this peer knows by name: folders and their files, names, and the labels of pins.
import type { Match } from '../../../api/overview.ts'
import { untilGap } from '../../../core/inconclusive.ts'
import { hasRecords } from '../../node/membership.ts'
import type { GatherOptions } from './gathering.ts'
import type { OverviewDeps } from './overview-deps.ts'
import { matchesInFolder } from './search.ts'

export async function* searchAll(
  deps: OverviewDeps,
  matches: (text: string) => boolean,
  { onIncomplete, signal }: GatherOptions,
): AsyncGenerator<Match> {
  const online = deps.online()

  for (const { options, state, completeness } of online?.folders?.all() ?? []) {
    const incompleteError = await completeness.promptDoubt(signal)
    if (incompleteError) onIncomplete(incompleteError)

    const { name } = options
    const { top } = state.state
    const root = top?.unixfsRoot
    const size = top?.bytes ?? null
    if (matches(name)) yield { kind: 'folder', name, ref: name, folder: name, path: '', size }
    if (root) yield* matchesInFolder(state.reader, { name, root }, matches, { signal })
  }

  if (online && hasRecords(online.components)) {
    const names = online.components.names.list('', { r: 'one', partial: false, signal })
    for await (const { name } of untilGap(names, onIncomplete)) {
      if (matches(name)) yield { kind: 'name', name, ref: name, size: null }
    }
  }

  for await (const { cid, label, size } of untilGap(deps.pins({ signal }), onIncomplete)) {
    if (label !== undefined && matches(label)) yield { kind: 'content', name: label, ref: cid, size }
  }
}
