# The findings of tools/vulnerability-scan that do not apply to Aitta, each with `vulnerability` and `reason`.
ignore: []
