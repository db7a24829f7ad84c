<#--
  The NOTICE of the distribution and the image. license-maven-plugin renders it from the poms of the runtime
  dependencies, after it has checked their licenses against the list in pom.xml.

  texts/ has what a pom cannot tell: copyright lines, license texts, and what a jar contains of other projects. A file is
  named after the groupId or the artifactId that it applies to.
-->
<#-- For each groupId whose libraries offer several licenses, the one that Aitta uses. -->
<#assign choices = {
    "ch.qos.logback": "EPL-2.0",
    "com.h2database": "MPL-2.0",
    "org.hdrhistogram": "BSD-2-Clause",
    "org.rocksdb": "Apache-2.0"
}>
<#assign rule = ""?left_pad(79, "=") sections = []>
Aitta
Copyright 2026 The Aitta Authors

Licensed under the Apache License, Version 2.0; see LICENSE.

This product includes software developed at The Apache Software Foundation
(https://www.apache.org/), and the other libraries below. They are in lib/.

- The text of Apache-2.0 is in LICENSE.
- The license and NOTICE files that a library's jar carries are in
  licenses/GROUP/ARTIFACT/. They are part of this notice.
- The sections after the list have the other licenses, and name the native
  code and the other projects that the jars contain.

${rule}
Libraries
${rule}
<#list dependencyMap as entry>
  <#assign library = entry.getKey() offered = entry.getValue()?sort>
  <#assign id = library.groupId + ":" + library.artifactId + ":" + library.version>
  <#assign license = (offered?size == 1)?then(offered[0], choices[library.groupId]!"")>
  <#if !offered?seq_contains(license)>
    <#stop id + " offers " + offered?join(" or ") + ": choose one in src/license/NOTICE.ftl">
  </#if>
  <#assign texts = [library.groupId, library.artifactId]?filter(name -> .get_optional_template("texts/" + name + ".txt", {"parse": false, "encoding": "UTF-8"}).exists)>
  <#if license != "Apache-2.0" && texts?size == 0>
    <#stop id + " is under " + license + ": put its copyright and license text into src/license/texts/" + library.artifactId + ".txt">
  </#if>
  <#assign sections += texts?filter(name -> !sections?seq_contains(name))>

${id}
    License: ${license}<#if offered?size gt 1> (chosen from: ${offered?join("; ")})</#if>
  <#if library.url??>
    Home: ${library.url}
  </#if>
  <#list texts as name>
    See the section ${name}
  </#list>
</#list>
<#list sections?sort as name>

${rule}
Section ${name}
${rule}

<#include "texts/" + name + ".txt" parse=false encoding="UTF-8">
</#list>
