// `dir edit` and `dir put`: change a directory by its CID, and pin the result. The original blocks stay as they are,
// so a failed edit changes nothing. changes.ts validates the request, and edit-run.ts builds the new tree.

import type { DirEdited, DirEditOptions, DirPutOptions, RequestedChange } from '../../../api/dir.ts'
import type { NameInfo } from '../../../api/names.ts'
import { isName } from '../../../content/records/names.ts'
import { withoutNamePrefix } from '../../../core/ref.ts'
import { counted } from '../../../core/units.ts'
import type { Operations } from '../../ground/in-flight.ts'
import { streamNote, withNote } from '../../ground/pins/pin-notes.ts'
import { requireValidPinRequest } from '../../ground/pins/pin-request.ts'
import type { PinningDeps } from '../../ground/pins/pinning-deps.ts'
import { type NamedPins, requireValidNaming } from '../../ground/pins/replace/named-pins.ts'
import type { PinReplacements } from '../../ground/pins/replace/replacements.ts'
import { NodeError } from '../../home/errors.ts'
import { requireNoMount } from '../../mounts/places.ts'
import { requireRecords } from '../../node/membership.ts'
import type { OnlineDeps } from '../../node/online.ts'
import { type Change, readChanges, readPath } from './changes.ts'
import { type EditOptions, EditRun, type EditRunDeps } from './edit-run.ts'

interface DirDeps extends EditRunDeps, Pick<OnlineDeps, 'environment'> {
  operations: Operations
  pinning: () => PinningDeps
  replacements: PinReplacements
  namedPins: NamedPins
}

export class Dir {
  readonly #deps: DirDeps

  constructor(deps: DirDeps) {
    this.#deps = deps
  }

  edit(ref: string, changes: RequestedChange[], options: DirEditOptions = {}): Promise<DirEdited> {
    return this.#deps.operations.run(options, async (signal) => {
      return await this.#edit(ref, readChanges(changes), { ...options, signal })
    })
  }

  /** A string as `source` is a path on this machine. */
  put(
    ref: string,
    source: string | AsyncIterable<Uint8Array>,
    to: string,
    options: DirPutOptions = {},
  ): Promise<DirEdited> {
    return this.#deps.operations.run(options, async (signal) => {
      const path = readPath(to, 'the path')
      if (typeof source === 'string') await requireNoMount(this.#deps, source, 'put a copy that is outside it')

      const edited = await this.#edit(ref, [{ kind: 'put', path, source }], { ...options, signal })
      return typeof source === 'string' ? edited : withNote(edited, streamNote(options))
    })
  }

  #edit(ref: string, changes: readonly Change[], options: EditOptions): Promise<DirEdited> {
    // `around` runs the pinning, and then ends the pin that `options.replaces` names, if any.
    return this.#deps.replacements.around(options, (pinOptions) => this.#replicate(ref, changes, pinOptions))
  }

  async #replicate(ref: string, changes: readonly Change[], options: EditOptions): Promise<DirEdited> {
    const online = this.#deps.needOnline()
    requireValidPinRequest(this.#deps.pinning(), options)
    requireValidNaming(options)

    // An edit of a name's own content must not undo a write that comes in between.
    const current = await this.#ownContentOfName(ref, options)
    const ifVersion = current?.version ?? options.ifVersion

    const edited = await this.#pin(current?.value ?? ref, changes, { ...options, ifVersion })
    if (options.offload) online.collectSoon()

    return edited
  }

  /** The name's value and version, if `ref` is the name that is to be set. Throws REQUEST_INVALID for a part of it. */
  async #ownContentOfName(ref: string, { name, ifVersion, signal }: EditOptions): Promise<NameInfo | undefined> {
    if (name === undefined) return undefined

    const { names } = requireRecords(this.#deps.needOnline().components)
    const edited = withoutNamePrefix(ref).normalize('NFC').replace(/\/+$/, '')
    const named = name.normalize('NFC')
    if (edited === named) return await names.current(name, { ifVersion, signal })
    if (!edited.startsWith(`${named}/`)) return undefined

    // A longer name, such as `site/draft`, is content of its own.
    const isOtherName = isName(edited) && (await names.get(edited, { signal })).value !== null
    if (isOtherName) return undefined

    const part = edited.slice(named.length + 1)
    throw new NodeError(
      'REQUEST_INVALID',
      `this would replace all of '${name}' by its part '${part}'; edit '${name}' itself, with paths that begin with '${part}/'`,
    )
  }

  /** One lease lasts from the first read to the pin. */
  async #pin(ref: string, changes: readonly Change[], options: EditOptions): Promise<DirEdited> {
    await using run = new EditRun(this.#deps, options)

    const cid = await run.apply(ref, changes)
    return withNote<DirEdited>(await this.#deps.namedPins.pin(cid, options), leftOutNote(run.leftOut))
  }
}

function leftOutNote({ hidden, skipped, ignored, privateFolders }: EditRun['leftOut']): string | undefined {
  const parts = []
  if (hidden > 0) parts.push(counted(hidden, 'hidden entry', 'hidden entries'))
  if (ignored > 0) parts.push(counted(ignored, 'ignored path'))
  if (privateFolders > 0) parts.push(counted(privateFolders, 'private folder'))
  if (skipped > 0) parts.push(counted(skipped, 'entry that cannot be stored', 'entries that cannot be stored'))

  return parts.length > 0 ? `left out of the source: ${parts.join(' and ')}` : undefined
}
