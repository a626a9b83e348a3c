// `potluck folder thumbnail`: the thumbnail of a picture in a folder, for scripts.
import { NodeError } from '../../peer/home/errors.ts'
import { thumbnailSizeOf } from '../../peer/thumbnails/sizes.ts'
import { define, onPeer, type Register } from '../define.ts'

export const registerFolderThumbnail: Register = (folder) =>
  define(folder, {
    name: 'thumbnail',
    args: '<name> <file>',
    summary: 'write the thumbnail of a picture to stdout, as WebP without metadata',
    flags: [['--size <size>', 'small (default): a square of 320 pixels; large: at most 1920 pixels']],
    examples: ['potluck folder thumbnail photos 2026/beach.jpg --size large > beach.webp'],
    action: onPeer(async ({ peer, output, signal }, [name = '', file = ''], flags) => {
      const size = thumbnailSizeOf(flags.size ?? 'small')
      if (process.stdout.isTTY)
        throw new NodeError('REQUEST_INVALID', "a thumbnail is binary; redirect it to a file with '> NAME.webp'")
      for await (const bytes of peer.folders.thumbnail(name, file, { size, signal })) await output.bytes(bytes)
    }),
  })
