# The type and the value of `self`.
schema:
  type: object
  properties:
    flag: {type: boolean}
    count: {type: integer}
    ratio: {type: number}
    whole: {type: number}
    name: {type: string, maxLength: 50}
    text: {type: string}
    mode: {type: string, enum: [fast, careful]}
    absent: {type: string, maxLength: 10}
    nothing: {type: string, maxLength: 10, nullable: true}
    data: {type: string, format: byte, maxLength: 40}
    day: {type: string, format: date}
    since: {type: string, format: date-time}
    wait: {type: string, format: duration}
    long: {type: string, format: duration}
    port: {x-kubernetes-int-or-string: true}
    share: {x-kubernetes-int-or-string: true, maxLength: 10}
    names: {type: array, maxItems: 10, items: {type: string, maxLength: 30}}
    texts: {type: array, items: {type: string}}
    numbers: {type: array, items: {type: integer}}
    ratios: {type: array, maxItems: 10, items: {type: number}}
    waits: {type: array, maxItems: 10, items: {type: string, format: duration}}
    times: {type: array, maxItems: 10, items: {type: string, format: date-time}}
    holes: {type: array, maxItems: 10, items: {type: integer, nullable: true}}
    noRatios: {type: array, maxItems: 10, items: {type: number}}
    set: &set {type: array, maxItems: 10, x-kubernetes-list-type: set, items: {type: string, maxLength: 5}}
    otherSet: *set
    labels: {type: object, maxProperties: 20, additionalProperties: {type: string, maxLength: 60}}
    limits: {type: object, additionalProperties: {type: number, nullable: true}}
    open: {type: object, additionalProperties: true}
    empty: {type: object}
    free: {type: object, x-kubernetes-preserve-unknown-fields: true, properties: {known: {type: integer}}}
    any: {x-kubernetes-preserve-unknown-fields: true}
    anys: {type: array, items: {x-kubernetes-preserve-unknown-fields: true}}
    embedded: {type: object, x-kubernetes-embedded-resource: true, x-kubernetes-preserve-unknown-fields: true}
    left: &side {type: object, properties: {a: {type: integer}, b: {type: string, maxLength: 5, nullable: true}, set: *set}}
    right: *side
    sides: {type: array, maxItems: 4, items: *side}
    groups:
      type: array
      maxItems: 4
      items:
        type: array
        maxItems: 8
        x-kubernetes-list-type: map
        x-kubernetes-list-map-keys: [key]
        items: {type: object, required: [key], properties: {key: {type: string, maxLength: 20}, value: {type: integer}}}
    records:
      type: array
      items:
        type: object
        required: [id, enabled, kind, at, tags]
        properties:
          id: {type: string, maxLength: 8}
          enabled: {type: boolean}
          kind: {type: string, default: a}
          at: {type: string, format: date-time}
          tags: {type: array, items: {type: string}}
    foo-bar: {type: integer}
    a.b/c: {type: integer}
    x__y: {type: integer}
    namespace: {type: string, maxLength: 63}
    if: {type: integer}
value:
  flag: true
  count: 2
  ratio: 1.5
  whole: 3
  name: web
  text: "héllo"
  mode: fast
  nothing: null
  data: aGk=
  day: "2026-02-03"
  since: "2026-01-01T10:00:00.123456789+02:00"
  wait: 90m
  long: 2 days
  port: http
  share: 5
  names: [a1, a2]
  texts: [b, a]
  numbers: [3, 1, 2]
  ratios: [1, 2.5]
  waits: [1h, 30m]
  times: ["2026-01-01T03:00:00+05:00", "2026-01-01T00:00:00Z"]
  holes: [1, null]
  noRatios: []
  set: [a, b]
  otherSet: [b, a]
  labels: {app: web, a-b: c}
  limits: {cpu: 2, none: null}
  open: {a: 1}
  empty: {}
  free: {known: 1, deep: [1]}
  any: 1
  embedded: {apiVersion: v1, kind: Thing, metadata: {name: one, labels: {a: b}}, spec: {}}
  left: {a: 1}
  right: {a: 1}
  sides: [{a: 1, set: [a, b]}, {a: 1, set: [b, a]}, {a: 1}, {a: 2}]
  groups: [[{key: a, value: 1}, {key: b, value: 2}], [{key: b, value: 2}, {key: a, value: 1}], [{key: a, value: 3}, {key: c}]]
  foo-bar: 7
  a.b/c: 8
  x__y: 9
  namespace: prod
  if: 10
