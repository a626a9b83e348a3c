// Collects the values of `dag.putAll` as blocks, and joins them under one root. A node `{ values: [LINK, …] }` links to
// values in their order. If one such node is too small, nodes `{ parts: [LINK, …] }` above them form a tree.
import { CodedError } from '../../../base/errors.ts'
import type { Block } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import { formatSize } from '../../../core/units.ts'
import { FilesError } from '../errors.ts'
import { blockOfValue } from './values.ts'

/** The links in one node. The root's CID depends on it, so it must not change. */
const fanout = 1024

export class ValueBatch {
  readonly blocks: Block[] = []
  #sizeBytes = 0

  /** `place` names the value in errors, such as `line 3`. Throws DAG_TOO_LARGE, and as `blockOfValue` does. */
  add(place: string, read: () => unknown): void {
    try {
      this.blocks.push(blockOfValue(read()))
    } catch (error) {
      if (error instanceof CodedError) error.message = `${place}: ${error.message}`
      throw error
    }

    this.#sizeBytes += this.blocks.at(-1)!.bytes.byteLength
    if (this.blocks.length > limits.batchValuesMax || this.#sizeBytes > limits.batchBytesMax) throw batchTooLarge()
  }

  /** The nodes above the values. The last one is the root. */
  nodes(): Block[] {
    let level = nodesAbove(this.blocks, 'values')
    const nodes = [...level]

    while (level.length > 1) {
      level = nodesAbove(level, 'parts')
      nodes.push(...level)
    }
    return nodes
  }
}

function nodesAbove(blocks: Block[], key: 'values' | 'parts'): Block[] {
  // An empty batch has a root too.
  const length = Math.max(1, Math.ceil(blocks.length / fanout))

  return Array.from({ length }, (_, index) => {
    const children = blocks.slice(index * fanout, (index + 1) * fanout)
    return blockOfValue({ [key]: children.map(({ cid }) => cid) })
  })
}

export function batchTooLarge(): FilesError {
  const most = `${limits.batchValuesMax} values and ${formatSize(limits.batchBytesMax)}`
  return new FilesError('DAG_TOO_LARGE', `a batch can have at most ${most}; split it into several`)
}
