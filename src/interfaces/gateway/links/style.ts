// The style sheet of all link pages. It adapts to the screen size and to dark mode.

/**
 * A gallery is split into lists of this many tiles, which the browser lays out only near the viewport. Must be
 * divisible by every column count (3, 4 and 6).
 */
export const tilesInGroup = 120

export const picture =
  '<rect x="3" y="4" width="18" height="16" rx="2.5"/><circle cx="9" cy="10" r="1.75"/><path d="m4 18 5.5-4.5 3 2.5 3.5-4 5 5"/>'
export const film = '<rect x="3" y="5" width="18" height="14" rx="2.5"/><path d="m10.5 9 4.5 3-4.5 3z"/>'

/** An icon for the style sheet, so that thousands of tiles need not repeat it. */
const mask = (drawing: string): string =>
  `url('data:image/svg+xml,<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 24 24" fill="none" stroke="black" stroke-width="1.5" stroke-linejoin="round">${drawing}</svg>')`

const source = `
/* Colors and page basics */
:root {
  color-scheme: light dark;
  --back: #f6f5f2;
  --card: #fff;
  --ink: #1c1b19;
  --soft: #6f6b64;
  --line: #1c1b1917;
  --accent: #b4451f;
  --on: #fff;
  --shade: 0 1px 2px #0000000d,0 8px 24px -12px #00000026;
}
@media(prefers-color-scheme:dark) {
  :root {
    --back: #141311;
    --card: #1f1d1a;
    --ink: #f1eee8;
    --soft: #a19b91;
    --line: #f1eee81a;
    --accent: #f0875c;
    --on: #1c1109;
    --shade: 0 0 0 1px #f1eee80f;
  }
}
@view-transition { navigation: auto; }
@media(prefers-reduced-motion) {
  @view-transition { navigation: none; }
}
* { box-sizing: border-box; margin: 0; }
html { -webkit-text-size-adjust: 100%; }
body {
  background: var(--back);
  color: var(--ink);
  display: flex;
  flex-direction: column;
  font: 16px/1.5 system-ui,-apple-system,"Segoe UI",Roboto,sans-serif;
  min-height: 100dvh;
  padding: 0 max(1.25rem,env(safe-area-inset-left));
}
header,main,footer { margin: 0 auto; max-width: 72rem; width: 100%; }
a { color: inherit; text-decoration: none; }
:focus-visible { border-radius: .5rem; outline: 3px solid var(--accent); outline-offset: 2px; }
svg {
  display: block;
  fill: none;
  height: 1.25em;
  stroke: currentColor;
  stroke-linecap: round;
  stroke-linejoin: round;
  stroke-width: 1.75;
  width: 1.25em;
}

/* The header and its breadcrumbs */
header {
  align-items: end;
  display: flex;
  flex-wrap: wrap;
  gap: 1rem 2rem;
  justify-content: space-between;
  padding: clamp(1.5rem,5vw,3.5rem) 0 clamp(1.25rem,3vw,2rem);
}
header>:first-child { flex: 1 1 18rem; min-width: 0; }
h1 {
  font-size: clamp(1.5rem,4.5vw,2.375rem);
  font-weight: 650;
  letter-spacing: -.02em;
  line-height: 1.15;
  overflow-wrap: anywhere;
  text-wrap: balance;
}
.soft { color: var(--soft); font-size: .9375rem; margin-top: .375rem; }
nav {
  color: var(--soft);
  display: flex;
  flex-wrap: wrap;
  font-size: .9375rem;
  gap: .125rem .5rem;
  margin-bottom: .5rem;
}
nav a {
  max-width: 16rem;
  overflow: hidden;
  text-overflow: ellipsis;
  white-space: nowrap;
}
nav a:hover { color: var(--ink); }
nav a:first-child::before { content: "‹"; margin-right: .375rem; }
nav a+a::before { content: "/"; margin-right: .5rem; opacity: .5; }

/* Buttons */
.button,button {
  align-items: center;
  background: var(--accent);
  border: 0;
  border-radius: .75rem;
  color: var(--on);
  cursor: pointer;
  display: inline-flex;
  font: inherit;
  font-weight: 600;
  gap: .5rem;
  justify-content: center;
  min-height: 2.875rem;
  padding: .5rem 1.125rem;
  white-space: nowrap;
}
.button:hover,button:hover { filter: brightness(1.08); }
.quiet { background: var(--card); box-shadow: var(--shade); color: var(--ink); }
.buttons { display: flex; flex-wrap: wrap; gap: .625rem; }

/* Lists, and the gallery */
ul { list-style: none; padding: 0; }
ul+ul { margin-top: clamp(1.25rem,3vw,2rem); }
.gallery {
  --columns: 3;
  --gap: clamp(3px,.6vw,.5rem);
  container-type: inline-size;
  display: grid;
  gap: var(--gap);
  margin-inline: -1rem;
}
@media(min-width:36rem) {
  .gallery { --columns: 4; margin-inline: 0; }
}
@media(min-width:56rem) {
  .gallery { --columns: 6; }
}
ul+.gallery,.gallery+ul { margin-top: clamp(1.25rem,3vw,2rem); }
.pictures {
  display: grid;
  gap: var(--gap);
  grid-template-columns: repeat(var(--columns),minmax(0,1fr));
  margin: 0;
}
.pictures:not(:last-child) {
  content-visibility: auto;
  height: calc((100cqw + var(--gap))/var(--columns)*${tilesInGroup}/var(--columns) - var(--gap));
}
.pictures li {
  aspect-ratio: 1;
  background: var(--line);
  border-radius: clamp(4px,.8vw,.625rem);
  overflow: hidden;
  position: relative;
}
.pictures a {
  align-content: center;
  display: grid;
  font-size: .8125rem;
  gap: .375rem;
  inset: 0;
  justify-items: center;
  line-height: 1.3;
  padding: .5rem;
  position: absolute;
  text-align: center;
}
.pictures a::before {
  background: var(--soft);
  content: "";
  height: 1.875rem;
  mask: ${mask(picture)} 0/100%;
  width: 1.875rem;
}
.pictures .film::before { mask-image: ${mask(film)}; }
.pictures bdi { max-height: 2.6em; overflow: hidden; overflow-wrap: anywhere; }
.pictures img {
  height: 100%;
  inset: 0;
  object-fit: cover;
  position: absolute;
  transition: transform .4s;
  width: 100%;
}
.pictures a:hover img { transform: scale(1.04); }
.pictures li:has(:focus-visible)::after {
  border: 3px solid var(--accent);
  border-radius: inherit;
  content: "";
  inset: 0;
  pointer-events: none;
  position: absolute;
}
@media(scripting:enabled) {
  .pictures :is(.pending,.loading,.loaded) bdi { opacity: 0; }
  .pictures :is(.pending,.loading,.loaded)::before { display: none; }
}

/* The list of files */
.files {
  background: var(--card);
  border-radius: 1rem;
  box-shadow: var(--shade);
  overflow: hidden;
}
.files li+li { border-top: 1px solid var(--line); }
.files a {
  align-items: center;
  display: grid;
  gap: .875rem;
  grid-template-columns: auto 1fr auto;
  min-height: 3.5rem;
  outline-offset: -3px;
  padding: .625rem 1.125rem;
}
.files a[href]:hover { background: var(--line); }
.files svg { color: var(--accent); height: 1.5rem; width: 1.5rem; }
.files b { font-weight: 500; overflow-wrap: anywhere; }
.files small {
  color: var(--soft);
  font-size: .875rem;
  font-variant-numeric: tabular-nums;
  white-space: nowrap;
}

/* The preview of one file */
main { flex: 1; }
html:has(.step) { overscroll-behavior-x: none; }
.show {
  align-items: center;
  display: flex;
  flex: 1;
  justify-content: center;
  padding-bottom: .5rem;
  position: relative;
}
.show>img,.show>video {
  border-radius: .75rem;
  display: block;
  max-height: calc(100dvh - 16rem);
  max-width: 100%;
  min-height: 0;
}
.show>img { background: repeating-conic-gradient(#8881 0 25%,#0000 0 50%) 0/1.5rem 1.5rem; }
.show>video { background: #000; width: min(100%,72rem); }
.show>iframe {
  background: #fff;
  border: 0;
  border-radius: .75rem;
  box-shadow: var(--shade);
  color-scheme: light;
  height: calc(100dvh - 16rem);
  min-height: 24rem;
  width: 100%;
}
.show>.card { margin: 0; }
.show>pre { align-self: start; }
pre {
  background: var(--card);
  border-radius: 1rem;
  box-shadow: var(--shade);
  font: .875rem/1.65 ui-monospace,SFMono-Regular,Menlo,Consolas,monospace;
  overflow-wrap: anywhere;
  padding: clamp(1.125rem,4vw,2.5rem);
  tab-size: 4;
  white-space: pre-wrap;
  width: 100%;
}
.step {
  align-items: center;
  background: var(--card);
  border-radius: 50%;
  box-shadow: var(--shade);
  display: flex;
  height: 2.875rem;
  justify-content: center;
  opacity: .92;
  position: absolute;
  top: calc(50% - 1.5rem);
  width: 2.875rem;
}
.step[rel=prev] { left: -.375rem; }
.step[rel=next] { right: -.375rem; }

/* Cards and forms */
.card {
  background: var(--card);
  border-radius: 1.25rem;
  box-shadow: var(--shade);
  display: grid;
  gap: 1rem;
  justify-items: center;
  margin: auto;
  max-width: 27rem;
  padding: clamp(2rem,8vw,3rem) clamp(1.25rem,6vw,2.5rem);
  text-align: center;
  width: 100%;
}
.card>svg {
  background: color-mix(in srgb,var(--accent) 12%,transparent);
  border-radius: 1.25rem;
  color: var(--accent);
  height: 4.5rem;
  padding: 1.25rem;
  width: 4.5rem;
}
.card h1 { font-size: 1.375rem; }
.card p { color: var(--soft); overflow-wrap: anywhere; text-wrap: balance; }
.card audio { width: 100%; }
.alone { display: grid; flex: 1; padding: 2rem 0; }
form { display: grid; gap: .75rem; width: 100%; }
input {
  background: var(--back);
  border: 1px solid var(--line);
  border-radius: .75rem;
  color: inherit;
  font: inherit;
  min-height: 2.875rem;
  padding: .5rem 1rem;
  width: 100%;
}
.whole:not([hidden]) { display: grid; gap: .5rem; width: 100%; }
.sent:not([hidden]) { display: grid; gap: .625rem; width: 100%; }
.sent :is([hidden],p:empty) { display: none; }
.sent [role=status] { color: var(--ink); font-weight: 600; }
.sent .quiet { background: var(--back); box-shadow: none; }
.sent progress { accent-color: var(--accent); width: 100%; }
.sent ul {
  font-size: .875rem;
  max-height: 12rem;
  overflow: auto;
  overflow-wrap: anywhere;
  text-align: start;
}
.wrong { color: var(--accent)!important; font-weight: 600; }

/* The footer, and narrow screens */
footer {
  color: var(--soft);
  font-size: .8125rem;
  padding: 2rem 0 1.5rem;
  text-align: center;
}
@media(max-width:40rem) {
  .show>img,.show>video {
    border-radius: 0;
    flex: none;
    max-height: calc(100dvh - 13rem);
    max-width: 100vw;
  }
  .show>video { width: 100vw; }
  header .buttons { width: 100%; }
  header .button { flex: 1; }
  .one { align-items: center; flex-wrap: nowrap; }
  .one>:first-child { flex-basis: 0; }
  .one .buttons { flex-wrap: nowrap; width: auto; }
  .one .button { border-radius: 50%; padding: 0; width: 2.875rem; }
  .one .button span { display: none; }
}

/* A phone that is held sideways has no height to spare, so the header lies over the picture */
@media(max-height:32rem) {
  body:has(.show>img,.show>video) .one {
    flex-wrap: nowrap;
    align-items: start;
    inset: 0 0 auto;
    padding: .5rem max(.75rem,env(safe-area-inset-left));
    pointer-events: none;
    position: absolute;
    z-index: 1;
  }
  body:has(.show>img,.show>video) .one :is(h1,.soft) { clip-path: inset(50%); position: absolute; }
  body:has(.show>img,.show>video) .one a { pointer-events: auto; }
  body:has(.show>img,.show>video) .one nav a { background: var(--card); border-radius: .75rem; padding: .625rem .875rem; }
  .show:has(>img,>video) { min-height: 100dvh; padding: 0; }
  .show>img,.show>video { border-radius: 0; max-height: 100dvh; }
}
`

/** Every page carries its own copy, so comments and layout are removed. */
export const style = source
  .replace(/^\/\*.*\*\/$/gm, '')
  .replace(/\n */g, '')
  .replace(/ ?([{};]) ?/g, '$1')
  .replaceAll(': ', ':')
  .replaceAll(';}', '}')
