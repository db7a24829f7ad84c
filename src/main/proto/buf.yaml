# The rules that the public API in aitta/v1 keeps. In the distribution's folder proto, `buf lint` and `buf generate` work offline.
version: v2
breaking:
  use: [FILE]
lint:
  use: [STANDARD]
  except:
    # The services are named Kv and Admin, not KvService and AdminService.
    - SERVICE_SUFFIX
    # Methods share messages, such as ScanRequest and ChangeResponse.
    - RPC_REQUEST_STANDARD_NAME
    - RPC_RESPONSE_STANDARD_NAME
    - RPC_REQUEST_RESPONSE_UNIQUE
  # Google's files, which the API imports.
  ignore: [google]
  ignore_only:
    # Error reasons are sent by name, and the kinds of Redis replies have RESP's names.
    ENUM_VALUE_PREFIX: [aitta/v1/errors.proto, aitta/v1/redis.proto]
    ENUM_ZERO_VALUE_SUFFIX: [aitta/v1/redis.proto]
