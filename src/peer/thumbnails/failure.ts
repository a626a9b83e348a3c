// Why a picture has no thumbnail. The messages name no paths, because visitors of links read them.
import * as commands from '../../advice/commands.ts'
import { advise } from '../../base/suggestions.ts'
import { formatSize } from '../../core/units.ts'
import { NodeError } from '../home/errors.ts'
import { thumbnailLimits as limits } from './limits.ts'

const messages = {
  unavailable: advise`this machine cannot make thumbnails; '${commands.doctor()}' says why`,
  unknown: 'this file is not a picture in a supported format',
  unsupported: 'this machine has no decoder for the format of this picture',
  bytes: `this file is larger than ${formatSize(limits.inputBytesMax)}, the limit for thumbnails`,
  pixels: `this picture has more than ${limits.pixelsMax / 1e6} megapixels, the limit for thumbnails`,
  memory: 'this picture needs too much memory for a thumbnail',
  damaged: 'this picture is damaged or incomplete',
  slow: 'this picture took too long to decode',
  crashed: 'the decoder crashed or ran out of memory on this picture',
}

export type FailureReason = keyof typeof messages

export class ThumbnailFailure extends NodeError {
  readonly reason: FailureReason

  constructor(reason: FailureReason) {
    super('NO_THUMBNAIL', messages[reason])
    this.reason = reason
  }

  /** True if the same picture may succeed later. */
  get isTemporary(): boolean {
    return ['unavailable', 'memory', 'slow', 'crashed'].includes(this.reason)
  }
}
