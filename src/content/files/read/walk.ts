// Walks a tree of blocks in order, with read-ahead. Items wait on a stack, and each is expanded in turn into its
// results and its children. Memory is bounded by the stack limit and the read-ahead, and ending early cancels the
// pending reads. A few hundred local blocks can expand to a practically unlimited number of items without any I/O, so
// the walk regularly yields to the event loop, which lets other work run and lets it be cancelled.
import type { CID } from 'multiformats/cid'
import { type Abortable, linkedController } from '../../../base/abort.ts'
import { abandoned, handledElsewhere } from '../../../base/failures.ts'
import type { Block } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockReader, Passing, ReadAheadShare } from '../../../core/ports.ts'
import { FilesError } from '../errors.ts'

export interface Expanded<Item, Given> {
  /** The results that the walk yields for an item. */
  gives?: Given[]
  /** The item's children, which are walked next. */
  below?: Item[]
}

export interface WalkRules<Item, Given> {
  /** The block that the item needs; undefined if it needs none. Called once, some time before `expand`. */
  cidOf(item: Item): CID | undefined
  expand(item: Item, block: Block | undefined): Expanded<Item, Given>
}

/** Items found or expanded before yielding to the event loop: a few milliseconds of work. */
const itemsInTurn = 1_000

interface Waiting<Item> {
  item: Item
  /** True once `cidOf` has been called. */
  asked: boolean
  cid: CID | undefined
  /** Set once the block has been requested. */
  block: Promise<Block> | undefined
}

/**
 * Yields the results of the items depth-first, in order. With `isPassing`, each is valid only until the next is
 * requested. Throws what the reader and the rules throw, and DAG_TOO_LARGE.
 */
export async function* walk<Item, Given>(
  reader: BlockReader,
  items: Item[],
  rules: WalkRules<Item, Given>,
  { signal, isPassing }: Abortable & Passing = {},
): AsyncGenerator<Given, void> {
  const { controller, detach } = linkedController(signal)
  const reads = new Reads(reader, rules, { signal: controller.signal, isPassing })
  const stack = items.toReversed().map(toWaiting)

  let itemsDone = 0
  try {
    while (stack.length > 0) {
      itemsDone++
      if (itemsDone > itemsInTurn) {
        itemsDone = 0
        await new Promise(setImmediate)
      }

      controller.signal.throwIfAborted()
      const { item, block: reading } = reads.next(stack)
      const block = reading && (await reading)

      let below: Item[] | undefined
      try {
        const expanded = rules.expand(item, block)
        below = expanded.below
        if (expanded.gives) yield* expanded.gives
      } finally {
        block?.memory?.release()
      }

      if (!below) continue
      itemsDone += below.length
      pushChildren(stack, below)
    }
  } finally {
    detach()
    // Abort only if items remain: creating the error's stack trace would cost a fifth of a small read.
    if (stack.length > 0) controller.abort(new DOMException('the walk ended', 'AbortError'))
    reads.drop()
  }
}

/** Requests the blocks of a walk: that of the next item, and in advance those of the items after it. */
class Reads<Item> {
  readonly #reader: BlockReader
  readonly #rules: Pick<WalkRules<Item, unknown>, 'cidOf'>
  readonly #options: Abortable & Passing
  readonly #share: ReadAheadShare | undefined
  /** The items on the stack whose blocks have been requested. */
  readonly #ahead = new Set<Waiting<Item>>()

  constructor(reader: BlockReader, rules: Pick<WalkRules<Item, unknown>, 'cidOf'>, options: Abortable & Passing) {
    this.#reader = reader
    this.#rules = rules
    this.#options = options
    this.#share = reader.readAhead?.join(() => this.drop())
  }

  /** Takes the top item from the stack. */
  next(stack: Waiting<Item>[]): Waiting<Item> {
    const next = stack.pop()!
    this.#share?.noteStep()
    if (this.#ahead.delete(next)) this.#share?.giveBack(1)
    if (this.#needsRequest(next)) this.#request(next)

    const lowestIndex = Math.max(0, stack.length - limits.readAheadBlocks + 1)
    for (let index = stack.length - 1; index >= lowestIndex; index--) {
      const later = stack[index]!
      if (!this.#needsRequest(later)) continue
      if (this.#share?.take() === false) break

      this.#ahead.add(later)
      this.#request(later)
    }
    return next
  }

  /** Releases the blocks that were read ahead, some of which may still arrive. They can be requested again. */
  drop(): void {
    for (const waiting of this.#ahead) {
      void waiting.block?.then(({ memory }) => memory?.release(), abandoned)
      waiting.block = undefined
    }

    this.#share?.giveBack(this.#ahead.size)
    this.#ahead.clear()
  }

  #needsRequest(waiting: Waiting<Item>): boolean {
    if (!waiting.asked) waiting.cid = this.#rules.cidOf(waiting.item)
    waiting.asked = true
    return waiting.cid !== undefined && waiting.block === undefined
  }

  #request(waiting: Waiting<Item>): void {
    waiting.block = this.#reader.get(waiting.cid!, this.#options)
    waiting.block.catch(handledElsewhere)
  }
}

function pushChildren<Item>(stack: Waiting<Item>[], children: readonly Item[]): void {
  if (stack.length + children.length > limits.walkItemsMax)
    throw new FilesError('DAG_TOO_LARGE', `the DAG has more than ${limits.walkItemsMax} links to follow at one time`)

  // Push in reverse, so that the first child is on top.
  for (let index = children.length - 1; index >= 0; index--) stack.push(toWaiting(children[index]!))
}

function toWaiting<Item>(item: Item): Waiting<Item> {
  return { item, asked: false, cid: undefined, block: undefined }
}
