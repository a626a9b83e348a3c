// Stores what a directory or mount remembers about its ignore rules: the last rules (`last-rules`), and the paths that
// stay ignored after a move (`moved-ignores`). Their checksums are in a third record (`ignore-check`), so that a
// missing record is noticed too.
import { sameBytes } from '../../base/bytes.ts'
import { Turns } from '../../base/turns.ts'
import { sha256 } from '../../core/block.ts'
import { list, message, row, type TypeOf, text } from '../../core/shapes.ts'
import { invalid } from '../errors.ts'
import { decoded } from '../registry/definitions.ts'

const checkedNames = ['last-rules', 'moved-ignores'] as const
type CheckedName = (typeof checkedNames)[number]
export type RecordName = CheckedName | 'ignore-check'

/** Where the table of folders has a record of a synchronized directory. */
export const ignoreRecordKey = (folderId: string, name: RecordName): string => `disk/closed.${folderId}/${name}`

export interface RecordStorage {
  read(name: RecordName): Uint8Array | undefined
  /** Durable when it resolves. Writes the records together, or else in order. */
  write(records: [RecordName, Uint8Array][]): Promise<void>
  /** Kept apart from the records, to reveal the loss of all of them. It is set once they protect a path. */
  marker?: { readonly isSet: boolean; set(): Promise<void> }
}

const unlimited = Number.POSITIVE_INFINITY
const edit = row('edit', { before: text('rules', unlimited), after: text('rules', unlimited) })
const check = row('check', {
  sums: text('checksums', unlimited),
  unsearched: list('list of paths', text('path', unlimited), unlimited),
  edits: list('list of edits', edit, unlimited),
})
const checks = message(check, { refuse: invalid })

export class IgnoreRecords {
  /** How the records were found. `unchecked`: they are new, or from before potluck 0.6.0. */
  readonly state: 'intact' | 'unchecked' | 'damaged'
  /** The directories that may have ignored paths which are not recorded. Every `save` stores them. */
  unsearched: ReadonlySet<string>
  /** The latest edits that updated rules for a move. Every `save` stores them. */
  edits: readonly TypeOf<typeof edit>[]
  readonly #storage: RecordStorage
  readonly #turns = new Turns()
  #contents: ReadonlyMap<CheckedName, Uint8Array | undefined>

  constructor(storage: RecordStorage) {
    this.#storage = storage
    this.#contents = new Map(checkedNames.map((name) => [name, storage.read(name)]))

    const saved = storage.read('ignore-check')
    const [storedCheck] = saved ? decoded(checks, saved) : []

    const isIntact = storedCheck !== undefined && storedCheck.sums === sumsOf(this.#contents, storedCheck)
    const isNew = !saved && !storage.marker?.isSet
    if (isIntact) this.state = 'intact'
    else if (isNew) this.state = 'unchecked'
    else this.state = 'damaged'

    const trusted = isIntact ? storedCheck : undefined
    this.unsearched = new Set(trusted?.unsearched)
    this.edits = trusted?.edits ?? []
  }

  get(name: CheckedName): Uint8Array | undefined {
    return this.#contents.get(name)
  }

  /** Stores the given records if they have changed, together with new checksums, `unsearched` and `edits`. */
  save(...records: [CheckedName, Uint8Array][]): Promise<void> {
    return this.#turns.run(async () => {
      const changed = records.filter(([name, bytes]) => !sameBytes(bytes, this.get(name) ?? new Uint8Array()))
      const contents = new Map([...this.#contents, ...changed])
      const notes = { unsearched: [...this.unsearched], edits: [...this.edits] }
      const saved = checks.encode({ ...notes, sums: sumsOf(contents, notes) })

      await this.#storage.write([...changed, ['ignore-check', saved]])
      this.#contents = contents

      const { marker } = this.#storage
      const protectsSomePath =
        contents.get('moved-ignores') !== undefined || notes.unsearched.length + notes.edits.length > 0
      if (protectsSomePath && marker && !marker.isSet) await marker.set()
    })
  }
}

function sumsOf(
  contents: ReadonlyMap<CheckedName, Uint8Array | undefined>,
  { unsearched, edits }: Omit<TypeOf<typeof check>, 'sums'>,
): string {
  const sums = checkedNames.map((name) => sha256(contents.get(name) ?? new Uint8Array()))
  sums.push(sha256(checks.encode({ sums: '', unsearched, edits })))

  return Buffer.concat(sums).toString('base64url')
}
