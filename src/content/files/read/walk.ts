// Going through a tree of blocks in order, while the next blocks are already on their way. Items wait on a stack; each is
// expanded, when its turn comes, into what it gives and the items below it. Memory is bounded by the stack's limit and by
// the few blocks ahead; leaving early cancels what was asked ahead. Some hundred small blocks can lead to more items than anybody
// can count, and be here already, so that nothing has to be waited for: others get their turn all the same, and whoever would stop it.
import type { CID } from 'multiformats/cid'
import { type Abortable, linkedController } from '../../../base/abort.ts'
import type { Block } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockReader, Passing } from '../../../core/ports.ts'
import { FilesError } from '../errors.ts'

export interface Expanded<Item, Given> {
  gives?: Given[]
  below?: Item[]
}

export interface WalkRules<Item, Given> {
  /** The block that the item needs; undefined if it needs none. Asked once, some time before `expand`. */
  cidOf(item: Item): CID | undefined
  expand(item: Item, block: Block | undefined): Expanded<Item, Given>
}

/** Items found or expanded between two turns of others: some milliseconds of work. */
const itemsInTurn = 1_000

interface Waiting<Item> {
  item: Item
  asked: boolean
  block: Promise<Block> | undefined
}

/**
 * Everything that the items give, in depth, in order. With `isPassing` it is good until the next one is asked for. Throws what the
 * reader and the rules throw, and DAG_TOO_LARGE.
 */
export async function* walk<Item, Given>(
  reader: BlockReader,
  items: Item[],
  rules: WalkRules<Item, Given>,
  { signal, isPassing }: Abortable & Passing = {},
): AsyncGenerator<Given, void> {
  const { controller, detach } = linkedController(signal)
  const stack = items.toReversed().map(waiting)
  const askAhead = () => {
    const last = Math.max(0, stack.length - limits.readAheadBlocks)
    for (let index = stack.length - 1; index >= last; index--) {
      const next = stack[index]!
      if (next.asked) continue
      next.asked = true
      const cid = rules.cidOf(next.item)
      next.block = cid && reader.get(cid, { signal: controller.signal, isPassing })
      next.block?.catch(() => {})
    }
  }
  let itemsDone = 0
  try {
    while (stack.length > 0) {
      if (++itemsDone > itemsInTurn) {
        itemsDone = 0
        await new Promise(setImmediate)
      }
      controller.signal.throwIfAborted()
      askAhead()
      const { item, block } = stack.pop()!
      const given = block && (await block)
      let below: Item[] | undefined
      try {
        const expanded = rules.expand(item, given)
        below = expanded.below
        if (expanded.gives) yield* expanded.gives
      } finally {
        given?.memory?.letGo()
      }
      if (!below) continue
      itemsDone += below.length
      if (stack.length + below.length > limits.walkItemsMax)
        throw new FilesError(
          'DAG_TOO_LARGE',
          `the DAG has more than ${limits.walkItemsMax} links to follow at one time`,
        )
      for (let index = below.length - 1; index >= 0; index--) stack.push(waiting(below[index]!))
    }
  } finally {
    detach()
    controller.abort(new DOMException('the walk ended', 'AbortError'))
    // What was asked for ahead comes all the same.
    for (const { block } of stack)
      void block?.then(
        ({ memory }) => memory?.letGo(),
        () => {},
      )
  }
}

function waiting<Item>(item: Item): Waiting<Item> {
  return { item, asked: false, block: undefined }
}
