// The block writer through which a folder's files are read into the store. It claims space for each new leaf, or in a
// lean folder drops the leaves, which stay in the user's files.
import { codecs } from '../../core/block.ts'
import type { BlockStore, BlockWriter } from '../../core/ports.ts'
import type { DiskOptions } from '../types.ts'

interface Destination {
  store: BlockStore
  room: DiskOptions['room']
  isLean: boolean
}

export function storageWriter(writer: BlockWriter, { store, room, isLean }: Destination): BlockWriter {
  return {
    lend: (sizeBytes) => writer.lend?.(sizeBytes),
    put: async (block, options) => {
      const isContent = block.cid.code === codecs.raw && block.bytes.byteLength > 0
      if (isContent && isLean) return

      const needsRoom = isContent && (!store.has(block.cid) || store.isReference?.(block.cid))
      using _room = needsRoom ? await room?.claim(block.bytes.byteLength) : undefined
      await writer.put(block, options)
    },
    putReference: (block, reference, options) => writer.putReference(block, reference, options),
    // In a lean folder the writer lacks these optional methods, so that the store keeps no clone of a file either.
    ...(isLean ? {} : cloningMethodsOf(writer)),
    touch: (cid) => writer.touch(cid),
    flush: (options) => writer.flush(options),
    [Symbol.asyncDispose]: async () => {},
  }
}

function cloningMethodsOf(writer: BlockWriter): Pick<BlockWriter, 'clone' | 'putCloned' | 'putLocation'> {
  return {
    ...(writer.clone && { clone: writer.clone.bind(writer) }),
    ...(writer.putCloned && { putCloned: writer.putCloned.bind(writer) }),
    ...(writer.putLocation && { putLocation: writer.putLocation.bind(writer) }),
  }
}
