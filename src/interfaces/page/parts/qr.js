// A text as a QR code, for the camera of another device. Dark on light in both colour schemes: many cameras read nothing else.
import { html } from 'htm/preact'
import { encode } from 'uqr'

/** `label` describes the code for screen readers. */
export function QrCode({ text, label }) {
  const { data, size } = encode(text, { border: 2 })
  // Each dark module becomes an SVG path for a square of size 1.
  const darkSquares = data.flatMap((row, y) => row.flatMap((isDark, x) => (isDark ? [`M${x} ${y}h1v1h-1z`] : [])))
  return html`
    <svg class="qr" viewBox=${`0 0 ${size} ${size}`} role="img" aria-label=${label}><path d=${darkSquares.join('')} /></svg>
  `
}
