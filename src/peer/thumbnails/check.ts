// What `doctor` says about thumbnails. They are optional, so the check always passes. Pure.
import type { CheckResult } from '../../api/peer.ts'
import { passedCheck } from '../ground/check-results.ts'
import type { DecoderSupport } from './decoder.ts'
import { pictureFormats } from './formats.ts'

export function thumbnailCheck(support: DecoderSupport): CheckResult {
  if ('why' in support)
    return passedCheck(
      'thumbnails',
      `pictures are shown as icons, because ${support.why}; install potluck with npm, including optional dependencies, to get thumbnails`,
    )

  const missing = pictureFormats.filter((format) => !support.formats.includes(format))
  const iconsNote = `; ${missing.join(', ')} pictures are shown as icons, because this build of sharp has no decoder for them`
  const note = missing.length > 0 ? iconsNote : ''

  return passedCheck('thumbnails', `thumbnails are made of ${support.formats.join(', ')}${note}`)
}
