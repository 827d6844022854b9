// The console's CSS. Colours follow the user's choice of light or dark, and any meaning that they
// carry is also given in words.

export const STYLE = `
:root {
  --page: #f5f6f8; --card: #fff; --sunk: #eef0f4; --line: #dfe3e9; --edge: #8b94a3;
  --text: #1a2130; --muted: #5b6577; --accent: #2b62d9; --on-accent: #fff; --reads: #0c8585;
  --good: #16753f; --warn: #8f5600; --bad: #bf2b2b;
  --mono: ui-monospace, "SF Mono", Menlo, Consolas, "DejaVu Sans Mono", monospace;
}
@media (prefers-color-scheme: dark) {
  :root {
    --page: #0f131a; --card: #171c26; --sunk: #212836; --line: #2a3242; --edge: #66718a;
    --text: #e5e9f0; --muted: #9ba6b9; --accent: #7ba4ff; --on-accent: #0f131a; --reads: #46c5bd;
    --good: #5ccb8a; --warn: #edb354; --bad: #ff8585;
  }
}

* { box-sizing: border-box; }
[hidden] { display: none !important; }
body {
  margin: 0; background: var(--page); color: var(--text);
  font: 14px/1.45 system-ui, -apple-system, "Segoe UI", Roboto, sans-serif; font-variant-numeric: tabular-nums;
}
h1, h2, h3, p, dl, dd, ol, ul { margin: 0; padding: 0; }
h1 { font-size: 19px; line-height: 1.3; }
h2, h3 { font-size: 14px; }
h2 span { font-weight: 400; }
:focus-visible { outline: 2px solid var(--accent); outline-offset: 2px; }
input:focus-visible, textarea:focus-visible { outline-offset: -1px; }
[tabindex="-1"]:focus-visible { outline: none; }
.muted { color: var(--muted); }
.small { font-size: 12.5px; }
.grow { flex: 1; min-width: 0; }
.bytes { font-family: var(--mono); font-size: 13px; white-space: pre-wrap; overflow-wrap: anywhere; unicode-bidi: isolate; }
.good, [data-tone="good"] { --tone: var(--good); }
.warn, [data-tone="warn"] { --tone: var(--warn); }
.bad, [data-tone="bad"] { --tone: var(--bad); }

header, main { padding-inline: max(16px, (100% - 1160px) / 2); }
header { display: flex; gap: 24px; align-items: center; height: 52px; background: var(--card); border-bottom: 1px solid var(--line); }
main { padding-block: 20px 40px; }
.brand { display: flex; gap: 8px; align-items: center; font-size: 16px; font-weight: 650; }
#bar { flex: 1; min-width: 0; display: flex; gap: 8px; justify-content: space-between; align-self: stretch; }
nav { display: flex; }
nav a { display: flex; align-items: center; padding: 2px 12px 0; color: var(--muted); font-weight: 550; text-decoration: none; border-bottom: 2px solid transparent; }
nav a:hover, nav a[aria-current] { color: var(--text); }
nav a[aria-current] { border-color: var(--accent); }
nav a:focus-visible { outline-offset: -4px; }
.user { display: flex; gap: 8px; align-items: center; min-width: 0; color: var(--muted); }
.user span { overflow: hidden; text-overflow: ellipsis; white-space: nowrap; }

button, input, textarea { font: inherit; color: inherit; background: var(--card); border: 1px solid var(--edge); border-radius: 6px; }
button { padding: 6px 14px; font-weight: 550; white-space: nowrap; cursor: pointer; }
button:hover { background: var(--sunk); }
button:disabled { opacity: .45; cursor: default; }
button.primary { background: var(--accent); border-color: var(--accent); color: var(--on-accent); }
button.danger { color: var(--bad); border-color: var(--bad); }
button.quiet { padding: 4px 8px; border-color: transparent; background: none; color: var(--accent); }
button.quiet:hover { background: var(--sunk); }
[aria-busy="true"] .actions button { opacity: .45; cursor: progress; }
input, input.bytes, textarea { width: 100%; padding: 7px 10px; }
input.bytes { white-space: pre; }
textarea { display: block; font: 13px/1.5 var(--mono); resize: vertical; tab-size: 2; }
textarea:read-only { background: var(--sunk); border-color: var(--line); }
label { display: grid; gap: 4px; font-weight: 600; }
label input, label .muted { font-weight: 400; }
.tools, .actions { display: flex; flex-wrap: wrap; gap: 8px; align-items: center; }
.notice { display: grid; gap: 10px; padding: 10px 12px; border-radius: 6px; overflow-wrap: anywhere; background: color-mix(in srgb, var(--tone) 11%, var(--card)); border-left: 3px solid var(--tone); }
.notice.empty { padding: 40px 12px; background: none; border: none; color: var(--muted); text-align: center; }
.badge { display: inline-block; padding: 1px 9px; border-radius: 10px; font-size: 12.5px; font-weight: 600; white-space: nowrap; color: var(--tone, var(--muted)); background: color-mix(in srgb, var(--tone, var(--muted)) 11%, var(--card)); }
.badge.leader { --tone: var(--accent); }

.dashboard, .overview, .usage, .versions, .card, .editor form, .value { display: grid; grid-template-columns: minmax(0, 1fr); gap: 16px; align-content: start; }
.card { gap: 12px; padding: 16px 20px; background: var(--card); border: 1px solid var(--line); border-radius: 10px; }
.old .overview, .old .instances, .old .facts { opacity: .55; filter: grayscale(1); }

.summary { display: flex; flex-wrap: wrap; gap: 12px 32px; align-items: center; }
.summary:has([data-tone="warn"]) { border-color: var(--warn); }
.summary:has([data-tone="bad"]) { border-color: var(--bad); }
.verdict { flex: 1 1 380px; display: flex; gap: 14px; align-items: center; min-width: 0; overflow-wrap: anywhere; }
.verdict p { color: var(--muted); }
.mark { flex: none; display: grid; place-items: center; width: 36px; height: 36px; border-radius: 50%; font-size: 18px; font-weight: 700; background: var(--tone); color: var(--card); }
.facts { display: flex; flex-wrap: wrap; gap: 4px 28px; }
.facts dt { color: var(--muted); font-size: 12.5px; }
.facts dd { font-weight: 600; }

.tiles { display: grid; grid-template-columns: repeat(4, minmax(0, 1fr)); gap: 16px; }
.tile { gap: 0; grid-template-rows: auto auto 1fr auto; }
.figure strong { font-size: 26px; font-weight: 600; letter-spacing: -.02em; }
.chart { width: 100%; height: 44px; margin-top: 6px; overflow: visible; color: var(--accent); border-bottom: 1px solid var(--line); }
.chart.reads { color: var(--reads); }
.chart .area { fill: currentColor; opacity: .12; }
.chart .line { fill: none; stroke: currentColor; stroke-width: 1.75; stroke-linejoin: round; stroke-linecap: round; vector-effect: non-scaling-stroke; }

table { width: 100%; border-collapse: collapse; table-layout: fixed; }
th, td { padding: 9px 20px 9px 0; text-align: left; overflow-wrap: anywhere; }
thead th { padding-block: 0 6px; color: var(--muted); font-size: 12.5px; font-weight: 400; }
thead th:nth-child(n + 2):nth-child(-n + 4) { width: 14%; }
.instances thead th:last-child { width: 36%; }
tbody tr { border-top: 1px solid var(--line); }
tbody tr:last-child > * { padding-bottom: 0; }
tr > :last-child { padding-right: 0; }
.note { display: block; color: var(--muted); font-size: 12.5px; font-weight: 400; }
.behind { color: var(--warn); font-weight: 600; }
.bar { display: block; width: 100%; height: 5px; margin-top: 4px; border-radius: 3px; background: var(--sunk); fill: var(--edge); }
.bar.full { fill: var(--warn); }

.lanes { display: grid; grid-template-columns: fit-content(30%) minmax(0, 1fr); gap: 4px 14px; align-items: center; font-size: 12.5px; overflow-wrap: anywhere; }
.lanes svg { width: 100%; height: 14px; border-radius: 3px; background: var(--sunk); }
.lanes .led { fill: var(--accent); }
.lanes .gap { fill: var(--bad); }
.axis { grid-column: 2; display: flex; flex-wrap: wrap; gap: 0 14px; color: var(--muted); }
.axis > :nth-child(2), .axis > :last-child { margin-left: auto; }
.legend::before { content: ""; display: inline-block; width: 9px; height: 9px; margin-right: 5px; border-radius: 2px; background: var(--tone, var(--accent)); }
.changes { display: grid; grid-template-columns: auto auto 1fr; gap: 6px 14px; max-height: 220px; overflow-y: auto; list-style: none; overflow-wrap: anywhere; }
.changes:empty { display: none; }
.changes li { grid-column: 1 / -1; display: grid; grid-template-columns: subgrid; align-items: baseline; justify-items: start; }

.keys { display: flex; gap: 16px; align-items: start; }
.keys > * { flex: 1; min-width: 0; }
.keys [role="status"]:empty { margin-top: -12px; }
.key-list { list-style: none; margin-inline: -8px; max-height: max(320px, 100vh - 330px); overflow-y: auto; }
.key-list:empty { display: none; }
.key-list li + li { border-top: 1px solid var(--line); }
.key-list button { display: grid; grid-template-columns: minmax(0, 1fr) auto; gap: 0 12px; width: 100%; padding: 7px 8px; border: none; font-weight: 400; text-align: left; outline-offset: -2px; }
.key-list button[aria-current] { background: color-mix(in srgb, var(--accent) 13%, var(--card)); }
.preview { grid-column: 1 / -1; overflow: hidden; text-overflow: ellipsis; color: var(--muted); font-size: 12.5px; }
.editor form { gap: 12px; }
.editor .head { display: flex; gap: 12px; align-items: start; justify-content: space-between; }
.editor h2 { min-width: 0; max-height: 8em; padding-top: 4px; overflow-y: auto; font-size: 14px; }
.value { gap: 4px; }
.value .tools { gap: 0; }
.value .grow { min-width: 9em; }
.versions { gap: 6px; margin-top: 8px; overflow-wrap: anywhere; }
.versions ol { list-style: none; }
.versions li { padding-block: 7px; border-top: 1px solid var(--line); }
.versions summary { cursor: pointer; }
.versions .preview { display: block; white-space: nowrap; }
.versions .preview, .deletion { margin-left: 15px; }

.usage thead th:first-child { width: 42%; }
.usage thead th:nth-child(n + 2):nth-child(-n + 4) { width: 12%; }
.usage tbody :is(th, td) { padding-block: 4px; }
.usage tbody button { margin-left: -8px; font-weight: 400; text-align: left; }
.usage .bar { margin-top: 0; fill: var(--accent); }

.login { max-width: 380px; margin: 10vh auto 0; padding: 28px; gap: 14px; }
dialog { width: min(440px, 100vw - 32px); padding: 20px; color: inherit; background: var(--card); border: 1px solid var(--line); border-radius: 10px; }
dialog::backdrop { background: #0008; }
dialog h2 { font-size: 16px; }
dialog p { margin-block: 8px 18px; }
dialog .actions { justify-content: end; }

@media (max-width: 860px) {
  .tiles { grid-template-columns: repeat(2, minmax(0, 1fr)); }
  .keys:has(.editor:not([hidden])) .finder { display: none; }
  .key-list { max-height: none; }
}
@media (max-width: 640px) {
  header, main { padding-inline: 12px; }
  header { gap: 6px; }
  main { padding-top: 12px; }
  nav { min-width: 0; overflow-x: auto; }
  nav a { padding-inline: 5px; }
  .user { flex: none; }
  header .brand { font-size: 0; gap: 0; }
  .user span { display: none; }
  .dashboard, .overview, .tiles { gap: 12px; }
  .card { padding-inline: 14px; }
  .chart { height: 32px; }
  .figure strong { font-size: 21px; }
  .facts { column-gap: 20px; }
  .dashboard:has(.overview[hidden]) .facts { display: none; }
  .value .grow { flex-basis: 100%; }
  .value .tools button:first-of-type { margin-left: -8px; }
  button, button.quiet { min-height: 40px; }
  /* Phones zoom into a field with smaller letters. */
  input, input.bytes, textarea { font-size: 16px; }
  .finder input { flex-basis: 100%; }
  thead { display: none; }
  tbody tr { display: grid; grid-template-columns: 1fr 1fr; gap: 8px 16px; padding-block: 12px; }
  tbody tr:last-child { padding-bottom: 0; }
  th, td { padding: 0; }
  .usage tbody tr { grid-template-columns: repeat(4, minmax(0, 1fr)); gap: 0 10px; padding-block: 4px; }
  td[colspan], .usage tbody th { grid-column: 1 / -1; }
  td[data-column]:not([data-column="Role"])::before { content: attr(data-column); display: block; color: var(--muted); font-size: 12.5px; }
  .changes { grid-template-columns: auto 1fr; max-height: 320px; }
  .changes li > :last-child { grid-column: 1 / -1; margin-bottom: 4px; }
}
`
