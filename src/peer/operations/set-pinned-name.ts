// `name set --pin`: fetches the content of a value, and sets a name that keeps it. replace/named-pins.ts has the order
// of the steps, and releases what the name kept before.
import { option } from '../../advice/option.ts'
import type { NameInfo } from '../../api/names.ts'
import type { Abortable } from '../../base/abort.ts'
import { codeOf } from '../../base/errors.ts'
import { advise } from '../../base/suggestions.ts'
import { resolvePath } from '../../content/files/read/resolve.ts'
import { targetOf } from '../../content/records/name-targets.ts'
import { requireName } from '../../content/records/names.ts'
import { parseRef } from '../../core/ref.ts'
import { withNote } from '../ground/pins/pin-notes.ts'
import { requireValidPinRequest } from '../ground/pins/pin-request.ts'
import type { NamedPins } from '../ground/pins/replace/named-pins.ts'
import type { KeyOptions } from '../ground/reading/reading.ts'
import { NodeError } from '../home/errors.ts'
import type { PublicReadingDeps } from '../public/outside/public-reading.ts'
import { whileFetched } from './pin-ref.ts'

export async function setPinnedName(
  deps: PublicReadingDeps & { namedPins: NamedPins },
  name: string,
  value: string,
  options: Parameters<NamedPins['set']>[2] = {},
): Promise<NameInfo> {
  requireName(name)
  requireValidPinRequest(deps.state.pinning(), options)
  if (!targetOf(value))
    throw new NodeError(
      'REQUEST_INVALID',
      advise`with ${option('pin')}, the value must be a CID or a path below one, not '${value.slice(0, 80)}'`,
    )

  // A path is resolved from its root, so all of that is kept.
  const parsed = parseRef(value.trim())
  if (parsed.path.length > 0) await requirePath(deps, value.trim(), options)

  const { written, pinned, note } = await whileFetched(deps, parsed.root.toString(), options, (root, signal) =>
    deps.namedPins.set(name, { root, value }, { ...options, signal }),
  )

  return withNote(withNote(written, pinned.note), note)
}

/** Throws PATH_NOT_FOUND. The path may end at a value inside a DAG node. */
function requirePath({ reading }: PublicReadingDeps, ref: string, options: KeyOptions & Abortable): Promise<void> {
  return reading.run(ref, 'pin add', options, async (content, resolved, signal) => {
    await resolvePath(content, resolved, { signal }).catch((error: unknown) => {
      if (codeOf(error) !== 'PATH_TO_VALUE') throw error
    })
  })
}
