// Compares two concurrent states of a folder, directory by directory, to find the writes that one of them made at a
// path which the other has renamed. stranded.ts moves those writes.
import type { Edit } from '../types.ts'
import type { Nodes } from './nodes.ts'
import type { Departure, Stranded } from './renames.ts'
import { additionsInMerge, type ReplacedDirectory, unseenMove } from './stranded-additions.ts'
import { editedIn, type StrandedEdit } from './stranded-edits.ts'
import { deletionsOfOutdated, strandedIn } from './stranded-rows.ts'
import type { Directory, State } from './types.ts'

interface Findings {
  /** Writes to a path that the other state has renamed. */
  stranded: Stranded[]
  /** The deletions of entries that would become needless conflict copies. */
  outdated: Edit[]
  /** Additions to a directory that has moved, and whose path another one has taken. */
  additionsToReplaced: ReplacedDirectory[]
  /** Edits of a file that has moved, and whose path another one has taken. */
  editsOfReplaced: StrandedEdit[]
}

/**
 * Finds the paths that one state renamed or deleted while the other wrote to them. This needs both original states,
 * since `joined` no longer shows it.
 */
export async function strandedBetween(nodes: Nodes, one: State, other: State, joined: State): Promise<Findings> {
  const findings: Findings = { stranded: [], outdated: [], additionsToReplaced: [], editsOfReplaced: [] }
  const { stranded, outdated, additionsToReplaced, editsOfReplaced } = findings

  /** Compares one directory of the two states. `parentMoves`: each state's move of it that the other has not seen. */
  const compare = async (
    pathPrefix: string,
    { inOne, inOther, inJoined }: Record<'inOne' | 'inOther' | 'inJoined', Directory | undefined>,
    parentMoves: { byOne?: Departure | undefined; byOther?: Departure | undefined },
  ): Promise<void> => {
    // Nothing is stranded in a directory that the join has left empty.
    if (!inOne || !inOther || !inJoined?.items) return

    for await (const rows of nodes.differencesIn(inOne.names, inOther.names)) {
      for (const [name, oneRow, otherRow] of rows) {
        if (!oneRow || !otherRow) continue
        const path = pathPrefix + name
        const oneSide = { row: oneRow, vector: one.vector }
        const otherSide = { row: otherRow, vector: other.vector }

        // Each check runs twice, since either side may be the renamer.
        const found = strandedIn(path, oneSide, otherSide) ?? strandedIn(path, otherSide, oneSide)
        if (found) stranded.push(found)
        outdated.push(...deletionsOfOutdated(path, oneSide, otherSide))
        editsOfReplaced.push(...editedIn(path, oneSide, otherSide, parentMoves.byOne))
        editsOfReplaced.push(...editedIn(path, otherSide, oneSide, parentMoves.byOther))

        // Has one side moved and replaced this directory, without the other knowing?
        const byOne = unseenMove(path, oneSide, otherSide)
        const byOther = unseenMove(path, otherSide, oneSide)
        if (byOne) additionsToReplaced.push(...(await additionsInMerge(nodes, byOne, oneSide, otherSide)))
        if (byOther) additionsToReplaced.push(...(await additionsInMerge(nodes, byOther, otherSide, oneSide)))

        if (!oneRow.below || !otherRow.below) continue
        const joinedRow = await nodes.row(inJoined.names, name)
        const subdirectory = { inOne: oneRow.below, inOther: otherRow.below, inJoined: joinedRow?.below }
        await compare(`${path}/`, subdirectory, { byOne, byOther })
      }
    }
  }

  await compare('', { inOne: one.top, inOther: other.top, inJoined: joined.top }, {})
  return findings
}
