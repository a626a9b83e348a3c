// A name (a replicated record) whose value only grows: each user reads its words, and writes them back with one more.
// Every value thus contains the values that it replaces, so a word that is missing at the end was lost by a merge.
import { acceptPartial, requireConclusive } from '../../../core/inconclusive.ts'
import type { Judged } from '../judged.ts'
import { type Peer, programOf } from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'

const key = 'growing'

function wordsIn({ siblings }: { siblings: readonly { value: Uint8Array | undefined }[] }): string[] {
  const words = siblings.flatMap(({ value }) => (value ? Buffer.from(value).toString().split(' ') : []))
  return [...new Set(words)]
}

export class GrowingName {
  /** Words that must survive: they were acknowledged, and no rollback has destroyed their last copy. */
  readonly owed = new Set<string>()
  readonly #stage: Stage
  #wordCount = 0
  #rollbackCount = 0

  constructor(stage: Stage) {
    this.#stage = stage
  }

  async add(peer: Peer): Promise<void> {
    const word = `w${++this.#wordCount}`
    const rollbackCountBefore = this.#rollbackCount
    const isDone = await this.#stage.users.run(peer, `adds ${word} to a name`, async ({ components: { records } }) => {
      const found = acceptPartial(await records.get(key))
      await records.put(key, Buffer.from([...wordsIn(found), word].join(' ')), { context: found.context })
    })

    // A rollback during the write may have destroyed the word, so then it is owed only if some machine still has it.
    const isStored = (): boolean => this.#stage.cluster.running().some((other) => this.storedAt(other).includes(word))
    if (isDone && (rollbackCountBefore === this.#rollbackCount || isStored())) this.owed.add(word)
  }

  rolledBack(remains: (word: string) => boolean): void {
    this.#rollbackCount++
    for (const word of this.owed) {
      if (!remains(word)) this.owed.delete(word)
    }
  }

  storedAt(peer: Peer): string[] {
    const records = [...programOf(peer).components.records.local()]
    return records.filter((record) => record.key === key).flatMap(wordsIn)
  }

  async check(peer: Peer, judged: Judged): Promise<void> {
    const found = await programOf(peer).components.records.get(key, { r: 'all' })
    const words = wordsIn(requireConclusive(found))
    for (const word of this.owed) {
      judged.check('no write of a name is lost', words.includes(word), `${word} is missing from the name's value`)
    }
  }
}
