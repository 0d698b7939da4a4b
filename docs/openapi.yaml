openapi: 3.1.0
info:
  title: geodns remote commands
  version: "1"
  description: >-
    The routes of the control protocol that api.listen serves; see access.md. Fields are added, but never
    changed or removed, so ignore unknown ones. Records are changed with RFC 2136.
servers: [{url: "https://ns1.example.org:8443"}]
security: [{token: []}]
paths:
  /v1/drain:
    post:
      operationId: drain
      summary: Take a site or node out of the answers. Needs drain. Check "refused" in the response.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [name]
              additionalProperties: false
              properties:
                name: {type: string, description: "A site, node or address"}
                zone: {type: string, description: "The zone that declares it; default: all"}
                owners: {type: array, items: {type: string}, description: Limits the drain to these steered names}
                at: {type: string, format: date-time, description: "The start; default: now"}
                seconds: {type: number, description: "The duration; default: forever, which drain-for forbids"}
                reason: {type: string}
                force: {type: boolean, description: Drain a name's last live node too. Needs force}
                dry-run: {type: boolean}
      responses:
        "200": {$ref: "#/components/responses/Drains"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "409": {$ref: "#/components/responses/Secondary"}
        "415": {$ref: "#/components/responses/Invalid"}
        "429": {$ref: "#/components/responses/Unauthorized"}
  /v1/undrain:
    post:
      operationId: undrain
      summary: Cancel the token's own drains or, if it has force, anyone's. Needs drain.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [name]
              additionalProperties: false
              properties:
                name: {type: string}
                zone: {type: string}
                owners: {type: array, items: {type: string}}
                dry-run: {type: boolean}
      responses:
        "200": {$ref: "#/components/responses/Drains"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "409": {$ref: "#/components/responses/Secondary"}
        "415": {$ref: "#/components/responses/Invalid"}
        "429": {$ref: "#/components/responses/Unauthorized"}
  /v1/switch-off:
    get:
      operationId: switchOff
      summary: Ask whether a drained site or node can be switched off, as drain --wait does. Needs drain.
      parameters:
        - {name: name, in: query, required: true, schema: {type: string}}
        - {name: zone, in: query, schema: {type: string}}
      responses:
        "200":
          description: The answer
          content:
            application/json:
              schema:
                type: object
                properties:
                  drained: {type: boolean, description: A drain for all names is active or scheduled}
                  safe: {type: boolean, description: "No name server sends clients there, and old answers have expired"}
                  why: {type: string}
                  condition: {type: string, description: "What you must still check although safe or safe-without-silent is true, such as the machine's other address"}
                  silent: {type: array, items: {type: string}, description: The secondaries that do not respond}
                  safe-without-silent: {type: boolean, description: What safe would be if they answered no client}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "409": {$ref: "#/components/responses/Secondary"}
        "429": {$ref: "#/components/responses/Unauthorized"}
  /v1/failback:
    post:
      operationId: failback
      summary: Move a failover. Needs failback. Check "refused" in the response.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [name]
              additionalProperties: false
              properties:
                name: {type: string, description: The steered name}
                zone: {type: string}
                to: {type: string, description: "The entry of order= to move clients to. By default, they move to the first entry that is up."}
                reason: {type: string}
                force: {type: boolean, description: Move to a target that is not up. Needs force}
                dry-run: {type: boolean}
      responses:
        "200":
          description: The effect on each failover of the name
          content:
            application/json:
              schema:
                type: object
                properties:
                  failovers: {type: array, items: {type: object}}
                  refused: {type: boolean, description: Nothing changed; each failover has the reason}
                  dry-run: {type: boolean}
                  unstored: {type: string, description: Why the change will be lost on restart}
                  withheld: {type: array, items: {type: string}, description: Why the command has not reached other servers}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "409": {$ref: "#/components/responses/Secondary"}
        "415": {$ref: "#/components/responses/Invalid"}
        "429": {$ref: "#/components/responses/Unauthorized"}
  /v1/status:
    get:
      operationId: status
      summary: The status of the server and all its zones. Needs status.
      parameters: [{name: all, in: query, description: Do not truncate lists, schema: {type: boolean}}]
      responses:
        "200": {$ref: "#/components/responses/Report"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "429": {$ref: "#/components/responses/Unauthorized"}
  /v1/peers:
    get:
      operationId: peers
      summary: How far the secondaries are. Needs status.
      parameters: [{name: all, in: query, description: Do not truncate lists, schema: {type: boolean}}]
      responses:
        "200": {$ref: "#/components/responses/Report"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "429": {$ref: "#/components/responses/Unauthorized"}
  /v1/history:
    get:
      operationId: history
      summary: What happened in a period, and the availability. Needs status.
      parameters:
        - {name: subject, in: query, description: "A site, node, steered name or name server", schema: {type: string}}
        - {name: since, in: query, description: The default is a week before the end, schema: {type: string, format: date-time}}
        - {name: until, in: query, description: The default is now, schema: {type: string, format: date-time}}
      responses:
        "200": {$ref: "#/components/responses/Report"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "429": {$ref: "#/components/responses/Unauthorized"}
  /v1/explain:
    get:
      operationId: explain
      summary: Why a client gets its answer. Without the type or the client, a summary of the name's answers. Needs status.
      parameters:
        - {name: name, in: query, required: true, schema: {type: string}}
        - {name: type, in: query, schema: {type: string}}
        - {name: client, in: query, schema: {type: string}}
        - {name: ecs, in: query, schema: {type: string}}
        - {name: draw, in: query, schema: {type: string}}
      responses:
        "200": {$ref: "#/components/responses/Report"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "429": {$ref: "#/components/responses/Unauthorized"}
components:
  securitySchemes:
    token: {type: http, scheme: bearer}
  responses:
    Drains:
      description: The drains that were set or cancelled, and their effect
      content:
        application/json:
          schema:
            type: object
            properties:
              drains: {type: array, items: {type: object}}
              others: {type: array, items: {type: object}, description: Its other drains}
              places: {type: array, items: {type: object}}
              changed: {type: array, items: {type: object}, description: The steered names that change}
              changed-all: {type: integer}
              lost: {type: integer, description: How many of them lose their last live node}
              primaries: {type: array, items: {type: string}}
              undrained: {type: array, items: {type: string}, description: Addresses at the site that stay in answers}
              remaining: {type: array, items: {type: object}, description: Drains that still apply after an undrain; see protocol.md}
              withheld: {type: array, items: {type: string}, description: Why the command has not reached other servers}
              refused: {type: boolean, description: "Nothing changed, because lost is not 0"}
              dry-run: {type: boolean}
              unstored: {type: string, description: Why the change will be lost on restart}
    Report:
      description: What the command prints with -o json; protocol.md and explain.md list the fields
      headers:
        Geodns-Primary: {description: "On a secondary, its primary", schema: {type: string}}
        Geodns-Term: {description: "In fleet.servers, the term and its primary, such as 12 ns1; every route sends it, also for OPTIONS", schema: {type: string}}
      content: {application/json: {schema: {type: object}}}
    Invalid:
      description: The request is malformed, or names something unknown
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
    Unauthorized:
      description: The token is missing or not valid; 429 after 20 such requests from one client in a minute
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
    Forbidden:
      description: The token may not do this. Nothing changed
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
    Secondary:
      description: This server is not the primary. Nothing changed
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
  schemas:
    Error:
      type: object
      properties:
        error: {type: string}
        primary: {type: string, description: "With 409, the primary's name in fleet.servers, or its DNS address"}
        remaining: {type: array, items: {type: object}, description: Drains that still apply after a failed undrain; see protocol.md}
